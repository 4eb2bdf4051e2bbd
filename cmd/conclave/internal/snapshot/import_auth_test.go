package snapshot

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	connectrpc "connectrpc.com/connect"
	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// The server plans again for each batch, so a warning can appear or disappear during an import.
func TestImportPrintsEarlyAndLateWarningsOnce(t *testing.T) {
	var batches atomic.Int64
	const procedure = conclavev1connect.MigrationServiceImportAuthProcedure
	mux := http.NewServeMux()
	mux.Handle(procedure, connectrpc.NewUnaryHandlerSimple(procedure,
		func(_ context.Context, req *conclavev1.ImportAuthRequest) (*conclavev1.ImportAuthResponse, error) {
			switch {
			case req.GetDryRun():
				return &conclavev1.ImportAuthResponse{Warnings: []string{"always", "dry run"}}, nil
			case batches.Add(1) == 1:
				return &conclavev1.ImportAuthResponse{Warnings: []string{"always", "first batch"}, More: true}, nil
			}
			return &conclavev1.ImportAuthResponse{Warnings: []string{"always", "last batch"}}, nil
		}))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)

	var stderr bytes.Buffer
	a, root := cli.New(nil, nil, &stderr, nil), &cobra.Command{}
	a.DefineFlags(root)
	testkit.Must(t, root.ParseFlags([]string{"--endpoints", server.URL}))
	t.Cleanup(a.Close)
	users := &authImport{app: a, show: a.NewProgress(), client: testkit.Value(a.Dial(t.Context()))(t)}
	testkit.Value(users.run(t.Context(), etcdauth.State{Roles: []*authpb.Role{{Name: []byte("app")}}}))(t)

	const want = `conclave: warning: always
conclave: warning: dry run
conclave: warning: first batch
conclave: warning: last batch
`
	if diff := cmp.Diff(want, stderr.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
