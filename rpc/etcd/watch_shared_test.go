package etcd

import (
	"bytes"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

func TestWatchersShareALargeValue(t *testing.T) {
	large := &mvccpb.KeyValue{Key: []byte("k"), CreateRevision: 1, ModRevision: 2, Version: 3, Value: bytes.Repeat([]byte("v"), sharedBytes), Lease: 4}
	small := &mvccpb.KeyValue{Key: []byte("s"), Value: []byte("v")}
	want := &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: 2}, WatchId: 7, Fragment: true, Events: []*mvccpb.Event{
		{Kv: small}, {Kv: large, PrevKv: small}, {Type: mvccpb.Event_DELETE, Kv: small, PrevKv: large}, {Kv: small},
	}}
	pieces, err := codec{}.marshal(want)
	got := new(pb.WatchResponse)
	if err != nil || proto.Unmarshal(pieces.Materialize(), got) != nil || !proto.Equal(got, want) {
		t.Fatalf("the response is %.300v (%v)", got, err)
	}
	if len(pieces) != 5 || &pieces[1].ReadOnlyData()[0] != &large.Value[0] || &pieces[3].ReadOnlyData()[0] != &large.Value[0] {
		t.Errorf("the %d pieces do not refer to the value", len(pieces))
	}
}
