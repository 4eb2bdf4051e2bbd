package statemachine

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// firstRevision is the revision of an empty, new namespace.
const firstRevision = 1

var (
	shardKey        = keys.U8(keys.Prefix(keys.Shard, keys.Meta), keys.MetaShard)
	namespacePrefix = keys.U8(keys.Prefix(keys.Shard, keys.Meta), keys.MetaNamespace)
)

func namespaceKey(ns keys.Namespace) []byte {
	return keys.U32(append(make([]byte, 0, len(namespacePrefix)+4), namespacePrefix...), uint32(ns))
}

// getter is a Batch or a View.
type getter interface {
	Get(key []byte) []byte
}

// scanner is a Batch or a View.
type scanner interface {
	getter
	Scan(from, to []byte, visit func(key, value []byte) bool)
}

// loadShard reads the shard's record. A new replica gets a new one.
func loadShard(from getter) *storagev1.ShardRecord {
	rec := &storagev1.ShardRecord{Format: FormatVersion}
	if value := from.Get(shardKey); value != nil {
		mustDecode(shardKey, value, rec)
	}
	return rec
}

// loadNamespace reads a namespace's record. A namespace starts with its first command,
// so one without a record gets a new one.
func loadNamespace(from getter, ns keys.Namespace) (rec *storagev1.NamespaceRecord, known bool) {
	rec = &storagev1.NamespaceRecord{}
	key := namespaceKey(ns)
	value := from.Get(key)
	if value == nil {
		rec.Revision = firstRevision
		return rec, false
	}
	mustDecode(key, value, rec)
	return rec, true
}

// scanNamespaces calls visit for every namespace on record, including dropped ones.
func scanNamespaces(from scanner, visit func(ns keys.Namespace, rec *storagev1.NamespaceRecord)) {
	from.Scan(namespacePrefix, keys.After(namespacePrefix), func(key, value []byte) bool {
		number, _, err := keys.ReadU32(key[len(namespacePrefix):])
		if err != nil {
			panic(fmt.Sprintf("statemachine: namespace key %x: %v", key, err))
		}
		rec := &storagev1.NamespaceRecord{}
		mustDecode(key, value, rec)
		visit(keys.Namespace(number), rec)
		return true
	})
}

// record is a storage message with the fast codec.
type record interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
	UnmarshalVT([]byte) error
}

// mustDecode panics if a record does not decode: the state is damaged, and the replica
// would diverge.
func mustDecode(key, value []byte, rec record) {
	if err := rec.UnmarshalVT(value); err != nil {
		panic(fmt.Sprintf("statemachine: cannot decode the record at key %x: %v", key, err))
	}
}

func mustEncode(rec record) []byte {
	value := make([]byte, rec.SizeVT())
	if _, err := rec.MarshalToSizedBufferVT(value); err != nil {
		panic(fmt.Sprintf("statemachine: cannot encode a %T: %v", rec, err))
	}
	return value
}
