// Package kvpage encodes the keys of a range read as the kvs field of etcd's RangeResponse.
//
// The state machine copies each key from storage into a page, and gRPC sends the page's chunks
// unchanged. A long list then needs neither a message per key nor a second copy of its values.
package kvpage

import (
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Chunks double in size, so that a short page is small. Only the largest size is reused.
const (
	firstChunkBytes = 1 << 10
	fullChunkBytes  = 64 << 10
)

// The field numbers of etcdserverpb.RangeResponse.kvs and of mvccpb.KeyValue.
const (
	kvsField = 2

	keyField, createField, modField, versionField, valueField, leaseField = 1, 2, 3, 4, 5, 6
)

var fullChunks = sync.Pool{New: func() any { return new([fullChunkBytes]byte) }}

// Page is a list of encoded keys. The zero value is empty.
type Page struct {
	chunks  [][]byte
	keys    int
	scratch []byte
}

// Add appends a copy of a key.
func (p *Page) Add(kv *logv1.KeyValue) {
	// The fields before and after the value's bytes, which are copied only once.
	fields := protowire.AppendBytes(protowire.AppendTag(p.scratch[:0], keyField, protowire.BytesType), kv.GetKey())
	fields = appendNumber(fields, createField, kv.GetCreateRevision())
	fields = appendNumber(fields, modField, kv.GetModRevision())
	fields = appendNumber(fields, versionField, kv.GetVersion())
	value := kv.GetValue()
	if len(value) > 0 {
		fields = appendLength(fields, valueField, len(value))
	}
	before := len(fields)
	fields = appendNumber(fields, leaseField, kv.GetLeaseId())
	size := len(fields)
	p.scratch = appendLength(fields, kvsField, size+len(value))

	p.write(p.scratch[size:])
	p.write(p.scratch[:before])
	p.write(value)
	p.write(p.scratch[before:size])
	p.keys++
}

// Keys returns the number of keys.
func (p *Page) Keys() int { return p.keys }

// Chunks returns the encoded keys. A key may span chunks.
func (p *Page) Chunks() [][]byte { return p.chunks }

// Release allows a chunk to be reused. Calling it is optional.
func Release(chunk []byte) {
	if cap(chunk) == fullChunkBytes {
		fullChunks.Put((*[fullChunkBytes]byte)(chunk[:fullChunkBytes]))
	}
}

func (p *Page) write(data []byte) {
	for len(data) > 0 {
		last := p.open()
		n := min(len(data), cap(*last)-len(*last))
		*last, data = append(*last, data[:n]...), data[n:]
	}
}

// open returns the last chunk, after adding one if it is full.
func (p *Page) open() *[]byte {
	size := firstChunkBytes
	if n := len(p.chunks); n > 0 {
		last := &p.chunks[n-1]
		if len(*last) < cap(*last) {
			return last
		}
		size = 2 * cap(*last)
	}
	if size < fullChunkBytes {
		p.chunks = append(p.chunks, make([]byte, 0, size))
	} else {
		full, _ := fullChunks.Get().(*[fullChunkBytes]byte)
		p.chunks = append(p.chunks, full[:0])
	}
	return &p.chunks[len(p.chunks)-1]
}

func appendNumber(dst []byte, field protowire.Number, n int64) []byte {
	if n == 0 {
		return dst
	}
	return protowire.AppendVarint(protowire.AppendTag(dst, field, protowire.VarintType), uint64(n))
}

func appendLength(dst []byte, field protowire.Number, length int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, field, protowire.BytesType), uint64(length))
}
