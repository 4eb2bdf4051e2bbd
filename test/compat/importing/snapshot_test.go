package importing

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/conclavehq/conclave/internal/format/archive"
)

// download is what etcdctl snapshot save has in its file in the end.
func download(t *testing.T, endpoint string) []byte {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+strings.TrimPrefix(endpoint, "http://"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stream, err := pb.NewMaintenanceClient(conn).Snapshot(within(t), &pb.SnapshotRequest{})
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	for {
		res, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return file.Bytes()
		}
		if err != nil {
			t.Fatal(err)
		}
		file.Write(res.GetBlob())
	}
}

// What an etcd gives is a database of its own, and no archive.
func TestSnapshotOfAnEtcd(t *testing.T) {
	from := startEtcd(t)
	from.put("a", "x", 0)
	file := download(t, from.url)
	if _, err := archive.NewReader(bytes.NewReader(file)); !errors.Is(err, archive.ErrBolt) {
		t.Errorf("%v", err)
	}
}
