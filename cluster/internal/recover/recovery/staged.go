package recovery

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime/debug"
	"syscall"
	"time"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/format/backup"
	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/snapshot"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// partBytes is the size at which Records ends a part. A log entry can hold one more record.
const partBytes = 1 << 20

// Staged is the namespace of a backup, in a state machine of its own that no log has. There it
// is checked and made ready, before anything is written to the cluster.
type Staged struct {
	dir      string
	log      offlineLog
	id       uint32 // of the namespace
	owned    bool   // the owners of its sessions are users of this cluster
	made     time.Time
	settings api.NamespaceOptions
}

// Target is the running cluster into which a namespace is restored.
type Target struct {
	ClusterID uint64
	// Admit may reject the backup by its header, and by its records before they are interpreted or loaded into memory.
	Admit func(backup.Needs) error
}

// Stage reads a whole backup of one namespace into a temporary directory, for a restore into the
// target. Close removes the directory.
func Stage(ctx context.Context, opts *Options, target Target, in io.Reader) (*Staged, error) {
	r, err := backup.NewReader(bufio.NewReaderSize(in, restoreBuffer))
	if err != nil {
		return nil, err
	}
	ns := r.Header().Namespace
	if ns == nil || len(r.Header().Shards) != 1 {
		return nil, api.Reject(logv1.Reason_REASON_INVALID_ARGUMENT, "this is not a backup of one namespace")
	}
	if err := target.Admit(backup.Needs{Format: r.Header().Format}); err != nil {
		return nil, err
	}
	shard, state, err := r.Next()
	if err != nil {
		return nil, err
	}
	if err := fileutil.MkdirAll(opts.Dir.Scratch()); err != nil {
		return nil, err
	}
	s := &Staged{id: ns.ID, made: r.Header().Made, owned: r.Header().Cluster == target.ClusterID}
	s.settings = api.NamespaceOptions{MaxBytes: ns.MaxBytes, MaxWrites: ns.MaxWrites, OwnShard: ns.OwnShard}
	if s.dir, err = os.MkdirTemp(opts.Dir.Scratch(), "restore-"); err != nil {
		return nil, err
	}
	err = backup.Pipe(
		func(out io.Writer) error { return backup.Measure(out, state, target.Admit) },
		func(admitted io.Reader) error { return s.fill(ctx, opts, shard, admitted) })
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if _, _, err := r.Next(); !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// StagingError translates the errors with which a staged state reports a full disk or the end of ctx. It returns
// any other error, and that of a restore that may have taken effect, unchanged.
func StagingError(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, api.ErrOutcomeUnknown):
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w: %w", api.ErrNoSpace, err)
	case ctx.Err() != nil && (errors.Is(err, dbsm.ErrOpenStopped) || errors.Is(err, dbsm.ErrSnapshotStopped)):
		return ctx.Err()
	}
	return err
}

// fill makes the state machine of the state of the shard that the namespace was in.
func (s *Staged) fill(ctx context.Context, opts *Options, shard uint64, state io.Reader) error {
	if _, err := s.log.open(opts, shard, 1, s.dir, false).Open(ctx.Done()); err != nil {
		return err
	}
	return s.log.machine.RecoverFromSnapshot(state, ctx.Done())
}

// Refound makes the namespace continue far above its revision, and releases all
// holds.
func (s *Staged) Refound(skip, floor int64) (err error) {
	defer func() {
		if odd := recover(); odd != nil {
			err = panicError(odd)
		}
	}()
	s.log.epoch, s.log.last = s.log.machine.Epoch()+1, s.log.machine.Applied()
	f := &founding{skip: skip, floor: floor, endSessions: true}
	return f.recoverShard(&s.log, []uint32{s.id})
}

// badRecord matches the panics with which the rules and the decoders reject a record.
var badRecord = regexp.MustCompile(`^(recipes|mvcc|statemachine): `)

// panicError blames the backup only for its records. A failure of this node's disk, or a bug, must not make an
// operator discard a good file.
func panicError(value any) error {
	if badRecord.MatchString(fmt.Sprint(value)) {
		return fmt.Errorf("%w: %v", backup.ErrDamaged, value)
	}
	if err, ok := value.(error); ok && (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)) {
		return err
	}
	return fmt.Errorf("cannot prepare the restored namespace: panic: %v\n%s", value, debug.Stack())
}

// Unload frees the memory of the staged state, so that this node does not hold it twice while it is restored.
// Only Records, Clock and Close may follow.
func (s *Staged) Unload() { s.log.machine.Unload() }

// DiskBytes returns the size of the staged state on disk.
func (s *Staged) DiskBytes() int64 { return s.log.machine.DiskBytes() }

// Close removes the staged state.
func (s *Staged) Close() error {
	var err error
	if s.log.machine != nil {
		err = s.log.machine.Close()
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

// Records calls send for the records, in parts of about partBytes.
func (s *Staged) Records(ctx context.Context, send func([]*logv1.StoredRecord) error) error {
	token, err := s.log.machine.PrepareSnapshot()
	if err != nil {
		return err
	}
	out, in := io.Pipe()
	defer func() { _ = out.Close() }() // ends the other goroutine
	// This also finishes a compaction that was in progress in a cluster backup.
	go func() { _ = in.CloseWithError(s.log.machine.SaveNamespace(token, s.id, 0, in, ctx.Done())) }()
	r, err := snapshot.NewReader(out)
	if err != nil {
		return err
	}
	var part []*logv1.StoredRecord
	for size := 0; ; {
		key, value, err := r.Next()
		if errors.Is(err, io.EOF) {
			return send(part)
		}
		if err != nil {
			return err
		}
		if keys.NamespaceOf(key) != keys.Namespace(s.id) || !backup.Restored(key) {
			continue
		}
		record := &logv1.StoredRecord{Key: bytes.Clone(key[keys.HeaderLen-1:]), Value: bytes.Clone(value)}
		if !s.owned {
			record.Value = backup.WithoutOwner(key, value)
		}
		part = append(part, record)
		if size += record.SizeVT(); size >= partBytes {
			if err := send(part); err != nil {
				return err
			}
			part, size = nil, 0
		}
	}
}

// Revision returns the revision of the staged namespace.
func (s *Staged) Revision(ctx context.Context) (int64, error) {
	answer, err := s.log.machine.Query(ctx, &queryv1.Query{NamespaceId: s.id, Body: &queryv1.Query_GetStatus{GetStatus: &queryv1.GetStatus{}}})
	return answer.GetRevision(), err
}

// Settings returns those of the saved namespace.
func (s *Staged) Settings() api.NamespaceOptions { return s.settings }

// Made returns when the backup was taken.
func (s *Staged) Made() time.Time { return s.made }

// Clock returns the log clock of the staged namespace, in milliseconds.
func (s *Staged) Clock() int64 { return s.log.machine.Clock() }
