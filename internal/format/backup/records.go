package backup

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/snapshot"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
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

// Redact writes the state of the system shard that save produces, without the key that signs tokens: its
// reader could act as any user. A random key takes its place.
func Redact(out io.Writer, save func(io.Writer) error) error {
	return Pipe(save, func(in io.Reader) error {
		return transform(out, in, func(records *snapshot.Reader, w *snapshot.Writer) error {
			return drain(records, func(key, value []byte) error {
				if keys.TableOf(key) != keys.RightsRecord {
					return w.Add(key, value)
				}
				var rights storagev1.RightsRecord
				if rights.UnmarshalVT(value) != nil {
					return invalidRecord(key)
				}
				rand.Read(rights.TokenKey) // it never fails
				return addRecord(w, key, &rights)
			})
		})
	})
}
