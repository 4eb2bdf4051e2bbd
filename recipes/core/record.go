package core

import (
	"fmt"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// record is a storage message with the fast codec.
type record interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
	UnmarshalVT([]byte) error
}

// Load decodes the record at key into rec and reports whether there is one. It panics
// if the record does not decode: the state is damaged, and the replica would diverge.
func Load(r Reader, key []byte, rec record) bool {
	value := r.Get(key)
	if value == nil {
		return false
	}
	Decode(key, value, rec)
	return true
}

// Decode decodes a scanned record, panicking as Load does.
func Decode(key, value []byte, rec record) {
	if err := rec.UnmarshalVT(value); err != nil {
		panic(fmt.Sprintf("recipes: record at key %x does not decode: %v", key, err))
	}
}

// Save encodes and writes a record.
func Save(tx Tx, key []byte, rec record) {
	value := make([]byte, rec.SizeVT())
	if _, err := rec.MarshalToSizedBufferVT(value); err != nil {
		panic(fmt.Sprintf("recipes: record for key %x does not encode: %v", key, err))
	}
	tx.Set(key, value)
}

// Refuse returns a refusal with a formatted sentence. The state keeps it as the first
// answer to a request ID, so nodes of different versions must form the same sentence: do not
// change the sentences of a release.
func Refuse(reason logv1.Reason, format string, args ...any) *logv1.Refusal {
	return &logv1.Refusal{Reason: reason, Detail: fmt.Sprintf(format, args...)}
}
