package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"io/fs"
	"time"

	"github.com/conclavehq/conclave/internal/format/snapshot"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

const magic = "CNCLBAK\n"

// maxHeader bounds a header.
const maxHeader = 1 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var (
	// ErrForeign means that a file is no backup.
	ErrForeign = errors.New("this is not a cluster backup")
	// ErrDamaged means that a backup is incomplete or was changed.
	ErrDamaged = errors.New("damaged backup")
	// ErrVersion means that this program does not know the format of a backup.
	ErrVersion = errors.New("unknown backup format")
)

// Header describes a backup.
type Header struct {
	// Cluster is the ID of the cluster.
	Cluster uint64
	// Shards are those of the states, in order.
	Shards []uint64
	// Made and Program are when and by which program it was written, for people.
	Made    time.Time
	Program string
	// Format is the active command format of the cluster, 0 if the backup does not state it.
	Format uint32
	// Namespace is the only one in the backup, nil if it has the whole cluster.
	Namespace *Namespace
}

// Namespace is a namespace in the cluster that it was saved from.
type Namespace struct {
	Name string
	ID   uint32
	// Protected reports that the cluster had authentication enabled.
	Protected bool
	// MaxBytes and MaxWrites are its quotas; 0 is no limit.
	MaxBytes, MaxWrites int64
	OwnShard            bool
	// RescuedFrom is the running node whose replica was read without a quorum, if any.
	RescuedFrom string
}

// NamespaceOf describes a row of the namespace table.
func NamespaceOf(ns *logv1.Namespace, protected bool) *Namespace {
	return &Namespace{
		Name: ns.GetName(), ID: ns.GetId(), Protected: protected,
		MaxBytes: ns.GetQuota().GetMaxBytes(), MaxWrites: ns.GetQuota().GetMaxWrites(), OwnShard: ns.GetOwnShard(),
	}
}

// Write writes a backup. state writes the state of one shard.
func Write(out io.Writer, h Header, state func(shard uint64, out io.Writer) error) error {
	sum := sha256.New()
	both := io.MultiWriter(out, sum)
	header := &storagev1.BackupHeader{ClusterId: h.Cluster, ShardIds: h.Shards, MadeMs: h.Made.UnixMilli(), Program: h.Program, CommandFormat: h.Format}
	if ns := h.Namespace; ns != nil {
		header.Namespace = &storagev1.BackupNamespace{
			Name: ns.Name, Id: ns.ID, Protected: ns.Protected,
			MaxBytes: ns.MaxBytes, MaxWrites: ns.MaxWrites, OwnShard: ns.OwnShard, RescuedFrom: ns.RescuedFrom,
		}
	}
	raw, err := header.MarshalVT()
	if err != nil {
		return err
	}
	start := append([]byte(magic), Version)
	start = binary.BigEndian.AppendUint32(start, uint32(len(raw)))
	start = append(start, raw...)
	start = binary.BigEndian.AppendUint32(start, crc32.Checksum(raw, castagnoli))
	if _, err := both.Write(start); err != nil {
		return err
	}
	for _, shard := range h.Shards {
		if err := state(shard, both); err != nil {
			return err
		}
	}
	_, err = out.Write(sum.Sum(nil))
	return err
}

// Reader reads a backup. Call Next until io.EOF: only then is the backup known to be complete.
type Reader struct {
	in     io.Reader // what is read from it is in the sum
	plain  io.Reader
	sum    hash.Hash
	stored []byte // the checksum at the end, once verified
	header Header
	next   int
	state  *state
	// guarded is set if the states have guardOffset.
	guarded bool
}

// Begins reports whether a file that begins with these bytes is a backup.
func Begins(start []byte) bool { return bytes.HasPrefix(start, []byte(magic)) }

// NewReader reads the beginning of a backup.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{plain: in, sum: sha256.New()}
	r.in = io.TeeReader(in, r.sum)
	start := make([]byte, len(magic)+1+4)
	if _, err := io.ReadFull(r.in, start); err != nil && !errors.Is(cutOff(err), ErrDamaged) {
		return nil, err
	} else if !Begins(start) {
		return nil, ErrForeign
	} else if err != nil {
		return nil, cutOff(err)
	}
	version := start[len(magic)]
	if version == 0 || version > Version {
		return nil, fmt.Errorf("%w: %d; this version supports format %d", ErrVersion, version, Version)
	}
	length := binary.BigEndian.Uint32(start[len(magic)+1:])
	if length > maxHeader {
		return nil, fmt.Errorf("%w: invalid header size of %d bytes", ErrDamaged, length)
	}
	raw := make([]byte, length+4)
	if _, err := io.ReadFull(r.in, raw); err != nil {
		return nil, cutOff(err)
	}
	var h storagev1.BackupHeader
	if crc32.Checksum(raw[:length], castagnoli) != binary.BigEndian.Uint32(raw[length:]) || h.UnmarshalVT(raw[:length]) != nil {
		return nil, fmt.Errorf("%w: invalid header", ErrDamaged)
	}
	r.header = Header{Cluster: h.GetClusterId(), Shards: h.GetShardIds(), Made: time.UnixMilli(h.GetMadeMs()), Program: h.GetProgram(), Format: h.GetCommandFormat()}
	r.guarded = version == 1 && r.header.Format > uncheckedFormat
	if ns := h.GetNamespace(); ns != nil {
		r.header.Namespace = &Namespace{
			Name: ns.GetName(), ID: ns.GetId(), Protected: ns.GetProtected(),
			MaxBytes: ns.GetMaxBytes(), MaxWrites: ns.GetMaxWrites(), OwnShard: ns.GetOwnShard(), RescuedFrom: ns.GetRescuedFrom(),
		}
	}
	return r, nil
}

// Header returns the header.
func (r *Reader) Header() Header { return r.header }

// Next returns the state of the next shard, a stream of package internal/format/snapshot, after
// the last one io.EOF. It skips what was not read of the state before.
func (r *Reader) Next() (shard uint64, in io.Reader, err error) {
	if r.state != nil {
		if _, err := io.Copy(io.Discard, r.state); err != nil {
			return 0, nil, err
		}
		r.state = nil
	}
	if r.next == len(r.header.Shards) {
		return 0, nil, r.checkSum()
	}
	shard = r.header.Shards[r.next]
	r.next++
	r.state = &state{shard: shard, in: r.in, guarded: r.guarded}
	return shard, r.state, nil
}

// checkSum returns io.EOF if the sum is right and nothing follows.
func (r *Reader) checkSum() error {
	want := r.sum.Sum(nil)
	got := make([]byte, sha256.Size+1)
	n, err := io.ReadFull(r.plain, got)
	if n < sha256.Size || err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return cutOff(err)
	}
	if !errors.Is(err, io.ErrUnexpectedEOF) || !bytes.Equal(got[:n], want) {
		return fmt.Errorf("%w: checksum mismatch", ErrDamaged)
	}
	r.stored = want
	_, _ = r.sum.Write(want) // it never fails
	return io.EOF
}

// Digest returns the SHA-256 of the whole file, after Next has returned io.EOF.
func (r *Reader) Digest() []byte { return r.sum.Sum(nil) }

// unreadable marks an error in reading a backup's records as damage, unless a file operation has failed.
// The same backup may then be readable later, or on another disk.
func unreadable(err error) error {
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

func cutOff(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the file is truncated", ErrDamaged)
	}
	return err
}

// state is the part of a backup that has one state. It checks what passes through, which tells
// it where the state ends.
type state struct {
	shard  uint64
	in     io.Reader
	pass   bytes.Buffer
	reader *snapshot.Reader
	ended  bool
	// With guarded, pass gets the output of writer instead of the original bytes.
	guarded bool
	writer  *snapshot.Writer
}

// Read implements io.Reader.
func (s *state) Read(into []byte) (int, error) {
	for s.pass.Len() == 0 {
		if s.ended {
			return 0, io.EOF
		}
		if err := s.advance(); err != nil {
			return 0, err
		}
	}
	return s.pass.Read(into)
}

// advance reads on, at least to the next record.
func (s *state) advance() error {
	if s.reader == nil {
		in := s.in
		if !s.guarded {
			in = io.TeeReader(in, &s.pass)
		}
		reader, err := snapshot.NewReader(in)
		if err != nil {
			return unreadable(fmt.Errorf("shard %d: %w", s.shard, err))
		}
		if shard := reader.Header().GetShardId(); shard != s.shard {
			return fmt.Errorf("%w: the section for shard %d contains the state of shard %d", ErrDamaged, s.shard, shard)
		}
		s.reader = reader
		if s.guarded {
			s.writer, err = snapshot.NewWriter(&s.pass, reader.Header())
		}
		return err
	}
	key, value, err := s.reader.Next()
	switch {
	case errors.Is(err, io.EOF):
		s.ended = true
		if s.guarded {
			return s.writer.Finish()
		}
	case err != nil:
		return unreadable(fmt.Errorf("shard %d: %w", s.shard, err))
	case s.guarded:
		return addShifted(s.writer, key, value, -guardOffset)
	}
	return nil
}
