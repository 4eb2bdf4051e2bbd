package store

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/rs/zerolog"
)

// logger logs Pebble's messages, and ends the process after fatal errors.
type logger struct {
	log   zerolog.Logger
	fatal func(string)
	// damaged is set and gaveUp is closed after onDamage has returned.
	onDamage func(string)
	damaged  atomic.Bool
	gaveUp   chan struct{}
	// manifestMoved is set when files may have been added to or removed from the DB.
	manifestMoved atomic.Bool
	// rewrites counts the flushes and compactions that have ended.
	rewrites atomic.Uint64
	// opened is set when Pebble has opened the DB.
	opened atomic.Bool
	// memory counts the bytes that flushes have yet to write.
	memory     unwritten
	namespaces unwrittenByNamespace
	// splits follows the compactions.
	splits splits
}

var _ pebble.Logger = (*logger)(nil)

// Infof logs at debug level, because Pebble reports each flush.
func (l *logger) Infof(format string, args ...any) {
	if event := l.log.Debug(); event.Enabled() {
		event.Msgf(format, args...)
	}
}

// Errorf logs an error that Pebble tolerates.
func (l *logger) Errorf(format string, args ...any) { l.log.Error().Msgf(format, args...) }

// Fatalf ends the process. It must not return, because after a failed write Pebble's
// memory is ahead of the disk.
func (l *logger) Fatalf(format string, args ...any) {
	reason, _, _ := strings.Cut(fmt.Sprintf(format, args...), "\n") // without Pebble's stacks
	if l.fatal != nil {
		l.fatal(reason)
	}
	panic("store: " + reason)
}

// listener ends the process if background work fails. Pebble would retry a failed flush
// forever, but failed writes must not be retried (promise S3).
func (l *logger) listener() *pebble.EventListener {
	// Small memtables stall often and briefly. Pebble reports stalls and flushes under its mutex.
	stalls, logged, stalled := &zerolog.BurstSampler{Burst: 1, Period: time.Minute}, false, false
	listener := &pebble.EventListener{
		BackgroundError: func(err error) {
			if errors.Is(err, pebble.ErrCancelledCompaction) || errors.Is(err, pebble.ErrClosed) {
				return
			}
			if !l.checkDamage(err) && !l.damaged.Load() {
				l.Fatalf("background write: %v", err)
			}
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) { l.damage("damaged data: %s: %v", info.Path, info.Details) },
		DiskSlow:       func(info pebble.DiskSlowInfo) { l.log.Warn().Msgf("slow disk: %s", info) },
		FlushBegin: func(pebble.FlushInfo) {
			l.memory.beginFlush()
			l.namespaces.beginFlush()
		},
		FlushEnd: func(info pebble.FlushInfo) {
			// A stalled write cannot be canceled, so the owner could never close the store.
			if info.Err != nil && stalled && l.damaged.Load() {
				l.Fatalf("a write waits for a flush that fails: %v", info.Err)
			}
			l.memory.endFlush()
			l.namespaces.endFlush()
			l.rewrites.Add(1)
			l.manifestMoved.Store(true)
		},
		CompactionEnd: func(info pebble.CompactionInfo) {
			l.splits.compacted(info)
			l.rewrites.Add(1)
			l.manifestMoved.Store(true)
		},
		ManifestCreated: func(pebble.ManifestCreateInfo) { l.manifestMoved.Store(true) },
		WriteStallBegin: func(info pebble.WriteStallBeginInfo) {
			stalled = true
			if logged = stalls.Sample(zerolog.WarnLevel); logged {
				l.log.Warn().Msgf("writes are stalled: %s", info.Reason)
			}
		},
		WriteStallEnd: func() {
			if stalled = false; logged {
				l.log.Info().Msg("writes resume")
			}
		},
	}
	listener.EnsureDefaults(nil)
	return listener
}
