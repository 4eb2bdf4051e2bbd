package backup

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/snapshot"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// plainFormat is ShardRecord.format without a permission floor.
const plainFormat = 1

// Extract converts a cluster backup into the backup of one of its namespaces, which Count has listed.
// It reads only as far as the end of that namespace's shard.
func Extract(out io.Writer, in io.Reader, ns Listed) error {
	r, err := NewReader(in)
	if err != nil {
		return err
	}
	header := r.Header()
	header.Shards, header.Namespace = []uint64{ns.Shard}, &ns.Namespace
	for {
		shard, state, err := r.Next()
		if err != nil {
			return cutOff(err)
		}
		if shard == ns.Shard {
			return Write(out, header, func(_ uint64, out io.Writer) error { return extractState(out, state, keys.Namespace(ns.ID)) })
		}
	}
}

// extractState writes a stream like that of the state machine's SaveNamespace, but leaves the
// compaction of the history as it is.
func extractState(out io.Writer, in io.Reader, ns keys.Namespace) error {
	return transform(out, in, func(records *snapshot.Reader, w *snapshot.Writer) error {
		shard, head := &storagev1.ShardRecord{}, &storagev1.NamespaceRecord{Revision: firstRevision}
		begin := sync.OnceValue(func() error { // once the shard's own records, which come first, are read
			return errors.Join(
				addRecord(w, shardKey, &storagev1.ShardRecord{
					AppliedIndex: shard.GetAppliedIndex(), Epoch: shard.GetEpoch(), Format: plainFormat,
					ClockMs: shard.GetClockMs() + head.GetClockAheadMs(),
				}),
				addRecord(w, keys.U32(bytes.Clone(headPrefix), uint32(ns)), &storagev1.NamespaceRecord{Revision: head.GetRevision()}))
		})
		err := drain(records, func(key, value []byte) error {
			switch owner, isHead := ownerOf(key); {
			case bytes.Equal(key, shardKey):
				return shard.UnmarshalVT(value)
			case owner != ns:
				return nil
			case isHead:
				return head.UnmarshalVT(value)
			}
			if err := begin(); err != nil {
				return err
			}
			return w.Add(key, value)
		})
		if err != nil {
			return err
		}
		return begin()
	})
}

// Isolate copies the snapshot stream of a shard, with all namespaces but one dropped. The shard's
// further log entries have the same effect on that namespace in the copy as in the original.
func Isolate(out io.Writer, in io.Reader, ns keys.Namespace) error {
	return transform(out, in, func(records *snapshot.Reader, w *snapshot.Writer) error {
		return drain(records, func(key, value []byte) error {
			switch owner, isHead := ownerOf(key); {
			case owner == ns || owner == keys.Shard:
				return w.Add(key, value)
			case isHead:
				return addRecord(w, key, &storagev1.NamespaceRecord{Revision: firstRevision, Dropped: true})
			}
			return nil
		})
	})
}

// transform writes a snapshot stream with the header of another, and the records that convert adds.
func transform(out io.Writer, in io.Reader, convert func(*snapshot.Reader, *snapshot.Writer) error) error {
	records, err := snapshot.NewReader(in)
	if err != nil {
		return err
	}
	w, err := snapshot.NewWriter(out, records.Header())
	if err != nil {
		return err
	}
	if err := convert(records, w); err != nil {
		return err
	}
	return w.Finish()
}

func addRecord(w *snapshot.Writer, key []byte, record proto.Message) error {
	value, err := proto.Marshal(record)
	if err != nil {
		return err
	}
	return w.Add(key, value)
}
