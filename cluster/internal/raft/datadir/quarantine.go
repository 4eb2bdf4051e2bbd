package datadir

import (
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// These files are in the directory of a state, so that they are replaced together with it.
const (
	quarantineFile = "quarantine"
	copiedFile     = "copied"
)

// Quarantine is the reason why a replica's state is damaged.
type Quarantine struct {
	// Reason may contain keys, so it is only logged.
	Reason string `json:"reason"`
	// Diverged is set if checksums cannot show the damage.
	Diverged bool `json:"diverged,omitempty"`
}

// readErrors lists the errors of a device or of network storage that is unavailable.
var readErrors = []error{syscall.EIO, syscall.ESTALE, syscall.ETIMEDOUT, syscall.ENOTCONN, syscall.ENXIO, syscall.ENODEV}

// failedWrite matches the error of a write, which must not be retried (promise S3).
var failedWrite = regexp.MustCompile(`\b(sync|fsync|fdatasync|write|rename|mkdir):? `)

// Unreadable reports whether the reason for damage is a read error, which may be temporary. It compares
// texts, because the storage engines also report errors as panics.
func Unreadable(reason string) bool {
	return !failedWrite.MatchString(reason) &&
		slices.ContainsFunc(readErrors, func(err error) bool { return strings.Contains(reason, err.Error()) })
}

// inconclusive reports whether a failed read says nothing about the content of a file.
func inconclusive(err error) bool {
	return err != nil && (fileutil.Environmental(err) || Unreadable(err.Error()))
}

// Quarantined returns the quarantine of a replica, or nil.
func (d Dir) Quarantined(r Replica) (*Quarantine, error) {
	q := new(Quarantine)
	switch err := Dir(d.State(r.Shard, r.ID)).Load(quarantineFile, 1, q); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case inconclusive(err):
		return nil, err
	case err != nil:
		return &Quarantine{Reason: err.Error(), Diverged: true}, nil
	}
	return q, nil
}

// SaveQuarantine records a quarantine. A state that is missing needs no record.
func (d Dir) SaveQuarantine(r Replica, q Quarantine) error {
	if exists(d.QuarantinePath(r)) && !q.Diverged {
		return nil // the record may be that of a divergence, and unreadable at the moment
	}
	if err := Dir(d.State(r.Shard, r.ID)).Save(quarantineFile, 1, q); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// QuarantinePath returns the file that records the quarantine of a replica.
func (d Dir) QuarantinePath(r Replica) string {
	return Dir(d.State(r.Shard, r.ID)).File(quarantineFile)
}

// QuarantineLog makes the next start check all files of the Raft log, and not only what its replicas need.
func (d Dir) QuarantineLog(reason string) error {
	return d.Save(quarantineFile, 1, Quarantine{Reason: reason})
}

// LogQuarantined reports whether QuarantineLog was called after the last ReleaseLog.
func (d Dir) LogQuarantined() bool { return exists(d.File(quarantineFile)) }

// ReleaseLog ends the quarantine of the Raft log.
func (d Dir) ReleaseLog() error { return fileutil.RemoveAll(d.File(quarantineFile)) }

type copied struct {
	Index uint64 `json:"index"`
}

// CopiedIndex returns the index at which a replica's state was copied from another node, or 0. Up to
// there, it may be ahead of the Raft log.
func (d Dir) CopiedIndex(r Replica) (uint64, error) {
	var c copied
	if err := Dir(d.State(r.Shard, r.ID)).Load(copiedFile, 1, &c); inconclusive(err) {
		return 0, err
	}
	return c.Index, nil
}

// DamageError means that a node cannot start until its data is rebuilt.
type DamageError struct {
	// Log is set if the Raft log is damaged. Otherwise it is the state of the system shard.
	Log    bool
	Reason string
	// Diverged is that of the state's Quarantine, and MinIndex the entry that a copy of the state must have applied.
	Diverged bool
	MinIndex uint64
}

// Error implements error.
func (e *DamageError) Error() string { return e.Reason }

// LogDamage returns a failure to read the Raft log as a DamageError, unless it has another cause.
func LogDamage(err error) error {
	if err == nil || fileutil.Environmental(err) {
		return err
	}
	return &DamageError{Log: true, Reason: err.Error()}
}
