package etcd_test

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// A physical compaction returns when all of its steps are done.
func TestPhysicalCompaction(t *testing.T) {
	s := newSite(t)
	kv, txn := pb.NewKVClient(s.native), &pb.TxnRequest{}
	for i := range 100 {
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{
			RequestPut: &pb.PutRequest{Key: fmt.Append(nil, "k", i)},
		}})
	}
	var revision int64
	for range 150 {
		response, err := kv.Txn(within(t), txn)
		if err != nil {
			t.Fatal(err)
		}
		revision = response.GetHeader().GetRevision()
	}
	ns, err := s.Namespace(within(t), "")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kv.Compact(within(t), &pb.CompactionRequest{Revision: revision, Physical: true}); err != nil {
		t.Fatal(err)
	}
	head, err := s.Query(within(t), ns.Shard, api.ReadOptions{Serializable: true},
		&queryv1.Query{NamespaceId: ns.ID, Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
	if err != nil || head.GetGetHead().GetCompacting() {
		t.Errorf("head %v, error %v", head, err)
	}
}
