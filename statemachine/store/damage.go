package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// ErrDamaged means that Options.Damaged has been called.
var ErrDamaged = errors.New("store: the data is damaged")

// damage reports damage. Without Options.Damaged, it does not return.
func (l *logger) damage(format string, args ...any) {
	if l.onDamage == nil {
		l.Fatalf(format, args...)
	}
	reason, _, _ := strings.Cut(fmt.Sprintf(format, args...), "\n")
	l.onDamage(reason)
	if !l.damaged.Swap(true) {
		close(l.gaveUp)
	}
}

// awaitFlush flushes the memtables. Any failure but damage ends the process. After damage, such as a
// deleted directory, Pebble would retry until it is closed.
func (l *logger) awaitFlush(db *pebble.DB) error {
	flushed, err := db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
		return nil
	case <-l.gaveUp:
		return ErrDamaged
	}
}

// checkDamage reports an error that shows a damaged, missing or unreadable file, and returns whether it does.
func (l *logger) checkDamage(err error) bool {
	failed, _ := errors.AsType[*fs.PathError](err)
	switch {
	case errors.Is(err, ErrDamaged):
		l.damage("%v", err)
	case failed != nil && failed.Op == "read" && !fileutil.Environmental(err):
		l.damage("I/O error: %v", failed)
	case pebble.IsCorruptionError(err) || errors.Is(err, errBlobDamaged) || errors.Is(err, fs.ErrNotExist) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		l.damage("damaged data: %v", err)
	default:
		return false
	}
	return true
}

// checkSync ends the process after a failed fsync that the owner would take for damage, and survive (promise S3).
func (l *logger) checkSync(err error) {
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Op == "sync" && !fileutil.Environmental(err) {
		l.Fatalf("%v", failed)
	}
}

// malformed matches the panics with which the owner's decoders reject a stored record.
var malformed = regexp.MustCompile(`^(mvcc: damaged state|recipes: record .* does not decode|statemachine: cannot decode the record)`)

// CatchMalformed reports a panic at a record that does not decode to Options.Damaged, if that is set, and turns it
// into ErrDamaged. Such a record was wrong before it got its checksum. It must be deferred.
func (d *DB) CatchMalformed(err *error) {
	if d.log.onDamage == nil {
		return
	}
	switch r := recover(); {
	case r == nil:
	case malformed.MatchString(fmt.Sprint(r)):
		d.log.damage("damaged data: %v", r)
		*err = ErrDamaged
	default:
		panic(r)
	}
}
