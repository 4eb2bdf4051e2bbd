package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"time"

	"github.com/cespare/xxhash/v2"

	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Reader reads an archive: call Next until io.EOF. Only then is the archive known to be
// complete, so callers that cannot undo their work must read it twice.
type Reader struct {
	in     io.Reader
	size   int64
	sum    hash.Hash // of all bytes read
	header Header
	buffer bytes.Buffer
	hash   xxhash.Digest
	digest Digest
	leases int64
	set    Settings
	last   []byte
	bytes  int64
	sealed bool
	ended  bool
}

// A bbolt file begins with a page header, then a magic number in the byte order of the
// machine that wrote it.
const (
	boltMagicAt = 16
	boltMagic   = 0xED0CDAED
)

// NewReader reads the beginning of an archive.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{in: in, sum: sha256.New()}
	r.hash.Reset()
	start := make([]byte, boltMagicAt+4)
	n, err := io.ReadFull(in, start)
	switch {
	case err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
		return nil, err
	case n < len(magic)+1 || string(start[:len(magic)]) != magic:
		return nil, foreign(start[:n])
	case start[len(magic)] != Version:
		return nil, fmt.Errorf("%w %d; this version supports format %d", ErrVersion, start[len(magic)], Version)
	}
	r.in = io.MultiReader(bytes.NewReader(start[:n]), in)
	if _, err := r.readBytes(len(magic) + 1); err != nil {
		return nil, err
	}
	raw, err := r.read()
	if err != nil {
		return nil, err
	}
	var h storagev1.ArchiveHeader
	if err := h.UnmarshalVT(raw); err != nil {
		return nil, fmt.Errorf("%w: header: %w", ErrDamaged, err)
	}
	r.header = Header{
		Cluster: h.GetClusterId(), Namespace: h.GetNamespace(), Revision: h.GetRevision(),
		Made: time.UnixMilli(h.GetMadeMs()), Program: h.GetProgram(), Protected: h.GetProtected(),
	}
	return r, nil
}

// foreign returns the error for a stream that is not an archive.
func foreign(start []byte) error {
	if len(start) == boltMagicAt+4 {
		if word := start[boltMagicAt:]; binary.LittleEndian.Uint32(word) == boltMagic || binary.BigEndian.Uint32(word) == boltMagic {
			return ErrBolt
		}
	}
	return ErrForeign
}

// Header returns the archive's header.
func (r *Reader) Header() Header { return r.header }

// Summary returns the counts of what has been read so far.
func (r *Reader) Summary() Summary {
	return Summary{Keys: r.digest.Count(), Leases: r.leases, Bytes: r.bytes, Digest: r.digest.Sum()}
}

// Settings returns the settings that have been read so far.
func (r *Reader) Settings() Settings { return r.set }

// Sealed reports, after io.EOF, whether the archive was followed by its SHA-256.
func (r *Reader) Sealed() bool { return r.sealed }

// Next returns the contents of the next block. After the last one it returns io.EOF if
// the archive is complete and correct. The caller may keep the results.
func (r *Reader) Next() ([]Key, []Lease, error) {
	if r.ended {
		return nil, nil, io.EOF
	}
	raw, err := r.read()
	if err != nil {
		return nil, nil, err
	}
	if len(raw) == 0 {
		if err := r.finish(); err != nil {
			return nil, nil, err
		}
		r.ended = true
		return nil, nil, io.EOF
	}
	_, _ = r.hash.Write(raw)
	var block storagev1.ArchiveBlock
	if err := block.UnmarshalVT(raw); err != nil {
		return nil, nil, fmt.Errorf("%w: block: %w", ErrDamaged, err)
	}
	keys, err := r.keysOf(&block)
	if err != nil {
		return nil, nil, err
	}
	leases := make([]Lease, 0, len(block.GetLeases()))
	for _, l := range block.GetLeases() {
		leases = append(leases, Lease{ID: l.GetLeaseId(), TTL: time.Duration(l.GetTtlMs()) * time.Millisecond})
	}
	r.leases += int64(len(leases))
	for _, rate := range block.GetRates() {
		r.set.Rates = append(r.set.Rates, Rate{
			Name: rate.GetName(), Tokens: rate.GetRate().GetTokens(), Burst: rate.GetRate().GetBurst(),
			Period: time.Duration(rate.GetRate().GetPeriodMs()) * time.Millisecond,
		})
	}
	for _, c := range block.GetCounters() {
		r.set.Counters = append(r.set.Counters, Counter{Name: c.GetName(), Value: c.GetValue(), Given: c.GetGiven()})
	}
	return keys, leases, nil
}

func (r *Reader) keysOf(block *storagev1.ArchiveBlock) ([]Key, error) {
	keys := make([]Key, 0, len(block.GetKeys()))
	for _, k := range block.GetKeys() {
		if r.digest.Count() > 0 && bytes.Compare(k.GetKey(), r.last) <= 0 {
			return nil, fmt.Errorf("%w: key %q is out of order", ErrDamaged, k.GetKey())
		}
		key := Key{
			Key: k.GetKey(), Value: k.GetValue(), CreateRevision: k.GetCreateRevision(),
			ModRevision: k.GetModRevision(), Version: k.GetVersion(), Lease: k.GetLeaseId(),
		}
		r.last = append(r.last[:0], key.Key...)
		r.digest.Add(&key)
		keys = append(keys, key)
	}
	return keys, nil
}

// finish checks what comes after the blocks.
func (r *Reader) finish() error {
	raw, err := r.read()
	if err != nil {
		return err
	}
	var t storagev1.ArchiveTrailer
	if err := t.UnmarshalVT(raw); err != nil {
		return fmt.Errorf("%w: trailer: %w", ErrDamaged, err)
	}
	switch {
	case t.GetKeys() != uint64(r.digest.Count()) || t.GetLeases() != uint64(r.leases):
		return fmt.Errorf("%w: found %d keys and %d leases, expected %d and %d",
			ErrDamaged, r.digest.Count(), r.leases, t.GetKeys(), t.GetLeases())
	case t.GetHash() != r.hash.Sum64():
		return fmt.Errorf("%w: block hash mismatch", ErrDamaged)
	}
	pad, err := r.readBytes(int(padding(r.size)))
	if err != nil {
		return err
	}
	if len(bytes.Trim(pad, "\x00")) > 0 {
		return fmt.Errorf("%w: the padding is not zero", ErrDamaged)
	}
	r.bytes = r.size
	return r.checkSum()
}

// checkSum checks the SHA-256, if there is one, and that nothing follows.
func (r *Reader) checkSum() error {
	want := r.sum.Sum(nil)
	tail := make([]byte, sha256.Size+1)
	n, err := io.ReadFull(r.in, tail)
	switch {
	case err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
		return err
	case n == 0:
		return nil
	case n != sha256.Size:
		return fmt.Errorf("%w: unexpected data after the end of the archive", ErrDamaged)
	case !bytes.Equal(tail[:n], want):
		return fmt.Errorf("%w: SHA-256 mismatch", ErrDamaged)
	}
	r.sealed = true
	return nil
}

// read reads one block; an empty one has no checksum and ends the blocks.
func (r *Reader) read() ([]byte, error) {
	word, err := r.readBytes(4)
	if err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(word)
	if length == 0 {
		return nil, nil
	}
	if length > maxBlockBytes {
		return nil, fmt.Errorf("%w: invalid block size of %d bytes", ErrDamaged, length)
	}
	block, err := r.readBytes(int(length))
	if err != nil {
		return nil, err
	}
	block = bytes.Clone(block)
	if word, err = r.readBytes(4); err != nil {
		return nil, err
	}
	if crc32.Checksum(block, castagnoli) != binary.BigEndian.Uint32(word) {
		return nil, fmt.Errorf("%w: block checksum mismatch", ErrDamaged)
	}
	return block, nil
}

// readBytes reads n bytes, which are valid until the next call. The buffer grows with
// the data that arrives, not with n.
func (r *Reader) readBytes(n int) ([]byte, error) {
	r.buffer.Reset()
	if _, err := io.CopyN(&r.buffer, r.in, int64(n)); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, fmt.Errorf("%w: the file is truncated", ErrDamaged)
		}
		return nil, err
	}
	r.size += int64(n)
	_, _ = r.sum.Write(r.buffer.Bytes())
	return r.buffer.Bytes(), nil
}
