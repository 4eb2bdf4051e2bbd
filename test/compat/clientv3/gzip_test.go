package clientv3

import (
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding/gzip"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
)

// A client may compress what it sends.
func testGzip(t *testing.T, s site) {
	c, err := clientv3.New(clientv3.Config{
		Endpoints:   []string{s.endpoint},
		DialOptions: []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.UseCompressor(gzip.Name))},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	ctx, value := testkit.Within(t, rig.Patience), strings.Repeat("v", 100_000)
	if _, err := c.Put(ctx, key(t, "k"), value); err != nil {
		t.Fatal(err)
	}
	if got, err := c.Get(ctx, key(t, "k")); err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != value {
		t.Errorf("%d keys, %v", len(got.Kvs), err)
	}
}
