package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Write writes an archive, whose size is a multiple of Align. In memory it keeps one page
// of the source, one block and the IDs of the leases. Errors of the writer or the source
// are returned unchanged; the archive is incomplete then.
func Write(ctx context.Context, out io.Writer, header Header, source Source) (Summary, error) {
	w := &writer{out: out, listed: make(map[int64]bool)}
	for _, step := range []func() error{
		func() error { return w.begin(header) },
		func() error { return w.leases(ctx, source) },
		func() error { return w.keys(ctx, source, header.Revision) },
		w.orphans,
		func() error { return w.settings(ctx, source) },
		w.finish,
	} {
		if err := step(); err != nil {
			return Summary{}, err
		}
	}
	return Summary{Keys: w.digest.Count(), Leases: w.leaseCount, Bytes: w.size, Digest: w.digest.Sum()}, nil
}

// writer holds the state of Write.
type writer struct {
	out   io.Writer
	size  int64
	frame []byte

	block     storagev1.ArchiveBlock
	blockSize int
	hash      xxhash.Digest // of the blocks

	digest     Digest
	last       []byte // the last key
	leaseCount int64
	listed     map[int64]bool // leases that are in the archive
	orphan     []int64        // leases that keys have but the source did not list
}

// begin writes the magic number, the version and the header.
func (w *writer) begin(h Header) error {
	w.hash.Reset()
	raw, err := (&storagev1.ArchiveHeader{
		ClusterId: h.Cluster,
		Namespace: h.Namespace,
		Revision:  h.Revision,
		MadeMs:    h.Made.UnixMilli(),
		Program:   h.Program,
		Protected: h.Protected,
	}).MarshalVT()
	if err != nil {
		return err
	}
	if err := w.write(append([]byte(magic), Version)); err != nil {
		return err
	}
	return w.frameOf(raw)
}

// leases copies the source's leases.
func (w *writer) leases(ctx context.Context, source Source) error {
	after := int64(0)
	for {
		page, more, err := source.Leases(ctx, after)
		if err != nil {
			return err
		}
		for _, lease := range page {
			if err := w.addLease(lease); err != nil {
				return err
			}
			after = lease.ID
		}
		if !more || len(page) == 0 {
			return nil
		}
	}
}

// keys copies the source's keys.
func (w *writer) keys(ctx context.Context, source Source, revision int64) error {
	var from []byte
	for {
		page, more, err := source.Keys(ctx, from)
		if err != nil {
			return err
		}
		for i := range page {
			if err := w.addKey(&page[i], revision); err != nil {
				return err
			}
		}
		if !more || len(page) == 0 {
			return nil
		}
		from = append(bytes.Clone(w.last), 0)
	}
}

// orphans writes the leases that the source did not list.
func (w *writer) orphans() error {
	slices.Sort(w.orphan)
	for _, id := range w.orphan {
		if err := w.addLease(Lease{ID: id, TTL: OrphanTTL}); err != nil {
			return err
		}
	}
	return w.flush()
}

// settings writes the settings, if the source has any.
func (w *writer) settings(ctx context.Context, source Source) error {
	settled, ok := source.(Settled)
	if !ok {
		return nil
	}
	if err := settled.Settings(ctx, w.addSettings); err != nil {
		return err
	}
	return w.flush()
}

func (w *writer) addSettings(s Settings) error {
	size := 0
	for _, r := range s.Rates {
		record := &storagev1.ArchiveRate{Name: r.Name, Rate: &logv1.Rate{Tokens: r.Tokens, PeriodMs: r.Period.Milliseconds(), Burst: r.Burst}}
		w.block.Rates, size = append(w.block.Rates, record), size+record.SizeVT()
	}
	for _, c := range s.Counters {
		record := &storagev1.ArchiveCounter{Name: c.Name, Value: c.Value, Given: c.Given}
		w.block.Counters, size = append(w.block.Counters, record), size+record.SizeVT()
	}
	return w.grow(size)
}

func (w *writer) addLease(lease Lease) error {
	record := &storagev1.ArchiveLease{LeaseId: lease.ID, TtlMs: lease.TTL.Milliseconds()}
	w.block.Leases = append(w.block.Leases, record)
	w.listed[lease.ID] = true
	w.leaseCount++
	return w.grow(record.SizeVT())
}

func (w *writer) addKey(k *Key, revision int64) error {
	switch {
	case w.digest.Count() > 0 && bytes.Compare(k.Key, w.last) <= 0:
		return fmt.Errorf("archive: key %q comes after key %q", k.Key, w.last)
	case k.ModRevision > revision:
		return fmt.Errorf("archive: key %q has revision %d, above the archive's revision %d", k.Key, k.ModRevision, revision)
	}
	w.last = append(w.last[:0], k.Key...)
	w.digest.Add(k)
	if k.Lease != 0 && !w.listed[k.Lease] {
		w.listed[k.Lease] = true
		w.orphan = append(w.orphan, k.Lease)
	}
	record := &storagev1.ArchiveKey{
		Key: k.Key, CreateRevision: k.CreateRevision, ModRevision: k.ModRevision,
		Version: k.Version, LeaseId: k.Lease, Value: k.Value,
	}
	w.block.Keys = append(w.block.Keys, record)
	return w.grow(record.SizeVT())
}

// grow adds to the size of the block, and writes the block once it is full.
func (w *writer) grow(size int) error {
	w.blockSize += size
	if w.blockSize < blockBytes {
		return nil
	}
	return w.flush()
}

// flush writes the block unless it is empty.
func (w *writer) flush() error {
	if w.blockSize == 0 {
		return nil
	}
	raw, err := w.block.MarshalVT()
	if err != nil {
		return err
	}
	clear(w.block.Keys)
	clear(w.block.Leases)
	w.block = storagev1.ArchiveBlock{Keys: w.block.Keys[:0], Leases: w.block.Leases[:0]}
	w.blockSize = 0
	_, _ = w.hash.Write(raw)
	return w.frameOf(raw)
}

// finish writes the end of the blocks, the trailer and the padding.
func (w *writer) finish() error {
	if err := w.write(make([]byte, 4)); err != nil {
		return err
	}
	raw, err := (&storagev1.ArchiveTrailer{
		Keys: uint64(w.digest.Count()), Leases: uint64(w.leaseCount), Hash: w.hash.Sum64(),
	}).MarshalVT()
	if err != nil {
		return err
	}
	if err := w.frameOf(raw); err != nil {
		return err
	}
	return w.write(make([]byte, padding(w.size)))
}

// padding returns how many bytes are missing to a multiple of Align.
func padding(size int64) int64 { return (Align - size%Align) % Align }

// frameOf writes a block in a single call of the underlying writer.
func (w *writer) frameOf(block []byte) error {
	w.frame = binary.BigEndian.AppendUint32(w.frame[:0], uint32(len(block)))
	w.frame = append(w.frame, block...)
	w.frame = binary.BigEndian.AppendUint32(w.frame, crc32.Checksum(block, castagnoli))
	return w.write(w.frame)
}

func (w *writer) write(data []byte) error {
	n, err := w.out.Write(data)
	w.size += int64(n)
	return err
}
