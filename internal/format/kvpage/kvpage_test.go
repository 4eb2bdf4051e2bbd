package kvpage

import (
	"bytes"
	"math/rand/v2"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Later pages reuse the chunks of earlier ones.
func TestPageEqualsEtcdEncoding(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	text := func(size int) []byte { return bytes.Repeat([]byte{byte(r.Uint32())}, size) }
	number := func() int64 { return []int64{0, 1, 300, -1, r.Int64()}[r.IntN(5)] }
	for keys := range 40 {
		var page Page
		want := new(pb.RangeResponse)
		for range keys {
			kv := &logv1.KeyValue{
				Key: text(1 + r.IntN(300)), Value: text([]int{0, 1, 127, 3000, 3 * fullChunkBytes}[r.IntN(5)]),
				CreateRevision: number(), ModRevision: number(), Version: number(), LeaseId: number(),
			}
			page.Add(kv)
			want.Kvs = append(want.Kvs, &mvccpb.KeyValue{
				Key: kv.Key, Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.LeaseId,
			})
		}
		encoded, err := proto.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		if page.Keys() != keys || !bytes.Equal(bytes.Join(page.Chunks(), nil), encoded) {
			t.Fatalf("a page of %d keys has %d, or differs from etcd's encoding", keys, page.Keys())
		}
		capacity := 0
		for _, chunk := range page.Chunks() {
			capacity += cap(chunk)
			Release(chunk)
		}
		if capacity > 2*len(encoded)+firstChunkBytes {
			t.Fatalf("%d bytes take %d", len(encoded), capacity)
		}
	}
}
