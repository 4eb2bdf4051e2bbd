package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// sharedBytes is the size from which the responses of all watchers refer to one copy of a value.
const sharedBytes = 16 << 10

// The numbers of WatchResponse.events, of Event.kv and prev_kv, and of KeyValue.value.
const (
	eventsField   = 11
	kvField       = 2
	previousField = 3
	valueField    = 5
)

func hasLargeValue(event *mvccpb.Event) bool {
	return max(len(event.GetKv().GetValue()), len(event.GetPrevKv().GetValue())) >= sharedBytes
}

// marshalSharing encodes a response without copying its large values, which never change.
func marshalSharing(res *pb.WatchResponse) (out mem.BufferSlice, err error) {
	var own []byte
	add := func(m proto.Message) {
		if err == nil {
			own, err = proto.MarshalOptions{}.MarshalAppend(own, m)
		}
	}
	begin := func(field protowire.Number, size int) {
		own = protowire.AppendVarint(protowire.AppendTag(own, field, protowire.BytesType), uint64(size))
	}
	addKV := func(field protowire.Number, kv *mvccpb.KeyValue) {
		if kv == nil {
			return
		}
		if begin(field, proto.Size(kv)); len(kv.GetValue()) < sharedBytes {
			add(kv)
			return
		}
		add(&mvccpb.KeyValue{Key: kv.Key, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease})
		begin(valueField, len(kv.Value))
		out, own = append(out, mem.SliceBuffer(own), mem.SliceBuffer(kv.Value)), nil
	}
	add(&pb.WatchResponse{Header: res.GetHeader(), WatchId: res.GetWatchId(), Fragment: res.GetFragment()})
	for _, event := range res.GetEvents() {
		begin(eventsField, proto.Size(event))
		add(&mvccpb.Event{Type: event.GetType()})
		addKV(kvField, event.GetKv())
		addKV(previousField, event.GetPrevKv())
	}
	if len(own) > 0 {
		out = append(out, mem.SliceBuffer(own))
	}
	return out, err
}
