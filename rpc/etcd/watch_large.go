package etcd

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// frameBytes is more than a watch response takes without its events.
const frameBytes = 128

// encodeParts returns the events of a large revision as encoded responses that each fit into a
// fragment. etcd's clients need a revision in one response, or in consecutive fragments, and its
// events take many times more memory as messages.
func encodeParts(watcher *feed.Watcher, first feed.WatchBatch, account *budget.Account) (encoded [][]byte, err error) {
	var one pb.WatchResponse
	err = watcher.Parts(first, func(part feed.WatchBatch) (err error) {
		events := watchEvents(part.Events)
		for i := range events {
			one.Events = events[i : i+1]
			if len(encoded) == 0 || len(encoded[len(encoded)-1])+proto.Size(&one) > maxFragment-frameBytes {
				encoded = append(encoded, nil)
			}
			last := &encoded[len(encoded)-1]
			if *last, err = (proto.MarshalOptions{}).MarshalAppend(*last, &one); err != nil {
				return err
			}
		}
		account.Cover(budget.Response(len(encoded)*maxFragment, 0))
		return nil
	})
	return encoded, err
}

// deliverEncoded sends the result of encodeParts to the watches of a source. The events travel as the
// unknown fields of a response, which are encoded as they are.
func (w *watchStream) deliverEncoded(src *source, revision int64, encoded [][]byte) error {
	header := w.header(w.where.Shard, revision)
	var whole []byte
	for _, one := range src.members {
		if one.from > revision || len(encoded) == 0 {
			continue
		}
		one.quiet = false
		if !one.fragment && whole == nil {
			whole = join(encoded)
		}
		pieces := encoded
		if !one.fragment {
			pieces = [][]byte{whole}
		}
		for i, piece := range pieces {
			res := &pb.WatchResponse{Header: header, WatchId: one.id, Fragment: i < len(pieces)-1}
			res.ProtoReflect().SetUnknown(piece)
			if err := w.send(res); err != nil {
				return err
			}
		}
	}
	return nil
}

// join concatenates slices and points them into the result, so that their memory can be freed.
func join(pieces [][]byte) []byte {
	whole := slices.Concat(pieces...)
	rest := whole
	for i, piece := range pieces {
		pieces[i], rest = rest[:len(piece)], rest[len(piece):]
	}
	return whole
}

// decodeUnknown decodes the fields that deliverEncoded left encoded, for codecs that drop them.
func decodeUnknown(m proto.Message) error {
	encoded := m.ProtoReflect().GetUnknown()
	if len(encoded) == 0 {
		return nil
	}
	m.ProtoReflect().SetUnknown(nil)
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(encoded, m)
}
