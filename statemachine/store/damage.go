package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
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
	l.damaged.Store(true)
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
