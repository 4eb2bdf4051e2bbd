package leader

import (
	"math"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// A log entry has up to MaxBatchOps commands and MaxBatchBytes. A larger command, up to
// MaxCommandBytes, gets an entry of its own.
const (
	MaxBatchOps     = 1000
	MaxBatchBytes   = 1 << 20
	MaxCommandBytes = 16 << 20
)

// batch is the commands of one log entry, whose callers wait for it together.
//
//	filling ──▶ in flight ──▶ decided
//	    └───── leader lost ──────▲
type batch struct {
	// commands are encoded; nil is one whose caller gave up while the batch was
	// filling. Guarded by Leader.mu until taken is set.
	commands [][]byte
	bytes    int
	// urgency is the highest of its commands.
	urgency entry.Urgency
	// round is its position in the queue: see fair.go. keepsTurn is set if no batch may pass it.
	round     uint64
	keepsTurn bool
	// epoch and id are in the entry's header; they are set before the batch is in
	// flight. taken means that the batch accepts no more commands; guarded by
	// Leader.mu.
	epoch, id uint64
	taken     bool
	since     time.Time // when it was taken
	// follows is the ID of the batch in flight before it, 0 if there was none, and format its command
	// format. stamp is the log clock of its last proposal, inLog is set while a proposal may be in
	// the log, and repeated while an earlier one may be too. All belong to the proposing goroutine.
	follows         uint64
	format          uint32
	stamp           int64
	inLog, repeated bool
	// opened is when the first command arrived. deadline is the earliest one of the leases that
	// the first checked commands renew; both belong to the proposing goroutine (renewals.go).
	opened   time.Time
	checked  int
	deadline int64

	// done is closed when the batch is decided. Then results has one result per command
	// that was not given up, or err is why there are none.
	done    chan struct{}
	results []*logv1.Result
	err     error
}

func newBatch() *batch {
	return &batch{done: make(chan struct{}), opened: time.Now(), deadline: math.MaxInt64}
}

// fits reports whether a command fits in the batch.
func (b *batch) fits(size int) bool {
	return len(b.commands) == 0 || len(b.commands) < MaxBatchOps && b.bytes+size <= MaxBatchBytes
}

func (b *batch) add(command []byte) Pending {
	b.commands = append(b.commands, command)
	b.bytes += len(command)
	if b.urgency != entry.Urgent {
		b.urgency = max(b.urgency, entry.UrgencyOf(command))
	}
	return Pending{batch: b, slot: len(b.commands) - 1}
}

// encode appends the batch's log entry to dst.
func (b *batch) encode(dst []byte, now time.Time) []byte {
	dst = entry.AppendHeader(dst, &logv1.Header{
		Epoch: b.epoch, ClockMs: b.stamp, BatchId: b.id, Follows: b.follows, Format: entry.HeaderFormat(b.format),
		WallMs: now.UnixMilli(), // no timer depends on it
	})
	for _, command := range b.commands {
		if command != nil {
			dst = entry.AppendEncoded(dst, command)
		}
	}
	return dst
}

// decide ends the wait of all callers. It is called once.
func (b *batch) decide(results []*logv1.Result, err error) {
	b.results, b.err = results, err
	close(b.done)
}

// outcome returns the result of the command in a slot. The batch must be decided.
func (b *batch) outcome(slot int) (*logv1.Result, error) {
	if b.err != nil {
		return nil, b.err
	}
	at := slot
	if len(b.results) < len(b.commands) {
		at = countLive(b.commands[:slot])
	}
	if at >= len(b.results) {
		return nil, api.ErrOutcomeUnknown
	}
	result := b.results[at]
	if result.GetRefusal().GetReason() == logv1.Reason_REASON_STALE_EPOCH {
		return nil, ErrNotApplied
	}
	return result, nil
}

// countLive returns the number of commands that were not given up.
func countLive(commands [][]byte) int {
	n := 0
	for _, command := range commands {
		if command != nil {
			n++
		}
	}
	return n
}

// Rejected returns the position of a command that was never queued. Its outcome is err.
func Rejected(err error) Pending {
	rejected := newBatch()
	rejected.taken = true
	rejected.decide(nil, err)
	return Pending{batch: rejected}
}
