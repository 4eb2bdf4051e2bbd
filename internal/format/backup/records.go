package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/snapshot"
)

// firstRevision is the revision of a namespace without a NamespaceRecord.
const firstRevision = 1

var (
	shardKey   = keys.U8(keys.Prefix(keys.Shard, keys.Meta), keys.MetaShard)
	headPrefix = keys.U8(keys.Prefix(keys.Shard, keys.Meta), keys.MetaNamespace)
)

// ownerOf returns the namespace that a record belongs to. isHead reports whether it is the
// NamespaceRecord, which is stored among the shard's own records.
func ownerOf(key []byte) (ns keys.Namespace, isHead bool) {
	if id, ok := bytes.CutPrefix(key, headPrefix); ok && len(id) == 4 {
		return keys.Namespace(binary.BigEndian.Uint32(id)), true
	}
	return keys.NamespaceOf(key), false
}

// eachRecord visits the records of a snapshot stream.
func eachRecord(in io.Reader, visit func(key, value []byte) error) error {
	records, err := snapshot.NewReader(in)
	if err != nil {
		return err
	}
	return drain(records, visit)
}

func drain(records *snapshot.Reader, visit func(key, value []byte) error) error {
	for {
		key, value, err := records.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case len(key) < keys.HeaderLen:
			return invalidRecord(key)
		}
		if err := visit(key, value); err != nil {
			return err
		}
	}
}

func invalidRecord(key []byte) error {
	return fmt.Errorf("%w: invalid record at key %x", ErrDamaged, key)
}
