package snapshot

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	connectrpc "connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/format/backup"
	states "github.com/conclavehq/conclave/internal/format/snapshot"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
)

func sampleBackup(t *testing.T) []byte {
	var file bytes.Buffer
	testkit.Must(t, backup.Write(&file, backup.Header{Shards: []uint64{1, 2}}, func(shard uint64, out io.Writer) error {
		w, err := states.NewWriter(out, &storagev1.SnapshotHeader{ShardId: shard})
		testkit.Must(t, err)
		return errors.Join(w.Add([]byte("a key"), make([]byte, 70_000)), w.Finish())
	}))
	return file.Bytes()
}

// twoNodes serves a backup from two endpoints. The one that is asked first always calls fail halfway.
func twoNodes(t *testing.T, file []byte, stdout io.Writer, fail func(context.Context) error) (*cli.App, *conclave.Client) {
	var broken atomic.Int64
	start := func(node int64) string {
		server := httptest.NewUnstartedServer(connectrpc.NewServerStreamHandlerSimple(conclavev1connect.ClusterServiceBackupProcedure,
			func(ctx context.Context, _ *conclavev1.BackupRequest, stream *connectrpc.ServerStream[conclavev1.BackupResponse]) error {
				if broken.CompareAndSwap(0, node); broken.Load() == node {
					return errors.Join(stream.Send(&conclavev1.BackupResponse{Data: file[:len(file)/2]}), fail(ctx))
				}
				return stream.Send(&conclavev1.BackupResponse{Data: file})
			}))
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetUnencryptedHTTP2(true)
		server.Start()
		t.Cleanup(server.Close)
		return server.URL
	}
	a, root := cli.New(nil, stdout, io.Discard, nil), &cobra.Command{}
	a.DefineFlags(root)
	testkit.Must(t, root.ParseFlags([]string{"--endpoints", start(1) + "," + start(2)}))
	client, err := a.Dial(t.Context())
	testkit.Must(t, err)
	t.Cleanup(a.Close)
	return a, client
}

func TestSaveStartsOverAtAnotherNode(t *testing.T) {
	for name, fail := range map[string]func(context.Context) error{
		"broken stream": func(context.Context) error { panic(http.ErrAbortHandler) },
		"error": func(context.Context) error {
			return connectrpc.NewError(connectrpc.CodeDataLoss, errors.New("bad block"))
		},
		"early end": func(context.Context) error { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file, dir := sampleBackup(t), t.TempDir()
			a, client := twoNodes(t, file, nil, fail)
			_, err := fetchFromAnyNode(t.Context(), a, client, &saving{all: true}, filepath.Join(dir, "backup"))
			testkit.Must(t, err)
			stored, err := os.ReadFile(filepath.Join(dir, "backup"))
			testkit.Must(t, err)
			if entries, _ := os.ReadDir(dir); !bytes.Equal(stored, file) || len(entries) != 1 {
				t.Errorf("stored %d of %d bytes, in %v", len(stored), len(file), entries)
			}
		})
	}
}

func TestStandardOutputDoesNotStartOver(t *testing.T) {
	var out bytes.Buffer
	file := sampleBackup(t)
	a, client := twoNodes(t, file, &out, func(context.Context) error { return nil })
	if _, err := fetchFromAnyNode(t.Context(), a, client, &saving{all: true}, "-"); err == nil || out.Len() != len(file)/2 {
		t.Errorf("wrote %d of %d bytes: %v", out.Len(), len(file), err)
	}
}

func TestStalledNodeIsAbandoned(t *testing.T) {
	_, client := twoNodes(t, sampleBackup(t), nil, func(ctx context.Context) error { <-ctx.Done(); return nil })
	err := client.ReadBackup(t.Context(), conclave.BackupOptions{All: true, Stall: 50 * time.Millisecond}, func(in io.Reader) error {
		_, err := readBackup(in)
		return err
	})
	if !errors.Is(err, conclave.ErrUnavailable) || !mayBeOfNode(err) {
		t.Errorf("the backup returns %v", err)
	}
}
