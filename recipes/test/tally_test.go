package test

import (
	"fmt"
	"strings"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/model"
)

// tally runs commands in the syntax of the transcripts, and counts the records that they touch.
type tally struct {
	*testing.T
	state *model.State
	clock core.Clock
	// touched is the count of the last command, and total that of all.
	touched, total int
	done           []*model.Tx
}

func newTally(t *testing.T) *tally { return &tally{T: t, state: model.New()} }

// tallyTx counts every record that is read, written or deleted.
type tallyTx struct {
	*model.Tx
	tally *tally
}

func (s *tally) begin() tallyTx {
	s.touched = 0
	return tallyTx{s.state.Begin(1, s.clock, int64(s.clock)), s}
}

func (tx tallyTx) count(records int) {
	tx.tally.touched += records
	tx.tally.total += records
}

func (tx tallyTx) Get(key []byte) []byte { tx.count(1); return tx.Tx.Get(key) }
func (tx tallyTx) Set(key, value []byte) { tx.count(1); tx.Tx.Set(key, value) }
func (tx tallyTx) Delete(key []byte)     { tx.count(1); tx.Tx.Delete(key) }

func (tx tallyTx) Scan(from, to []byte, visit func(key, value []byte) bool) {
	tx.Tx.Scan(from, to, func(key, value []byte) bool {
		tx.count(1)
		return visit(key, value)
	})
}

func (tx tallyTx) DeleteKeys(key, rangeEnd []byte) []*logv1.KeyValue {
	deleted := tx.Tx.DeleteKeys(key, rangeEnd)
	tx.count(len(deleted))
	return deleted
}

func (tx tallyTx) DropKeys(key, rangeEnd []byte) int64 {
	return int64(len(tx.DeleteKeys(key, rangeEnd)))
}

func (tx tallyTx) DropEach(keys [][]byte) int64 {
	tx.count(len(keys))
	return tx.Tx.DropEach(keys)
}

// try runs a command. $rev stands for the current revision.
func (s *tally) try(format string, args ...any) *logv1.Result {
	s.Helper()
	tx, cmd := s.begin(), &logv1.Command{NamespaceId: 1}
	line := strings.ReplaceAll(fmt.Sprintf(format, args...), "$rev", fmt.Sprint(tx.Revision()))
	words, err := splitWords(line)
	if err == nil {
		words, err = takeOrigin(cmd, words)
	}
	if err == nil {
		err = decodeBody(cmd, words[0], words[1:])
	}
	if err != nil {
		s.Fatalf("%s: %v", line, err)
	}
	s.done = append(s.done, tx.Tx)
	return recipes.Decide(tx, cmd, &logv1.Result{})
}

// must runs a command that must succeed.
func (s *tally) must(format string, args ...any) *logv1.Result {
	s.Helper()
	result := s.try(format, args...)
	if result.GetRefusal() != nil {
		s.Fatalf("%s: %v", fmt.Sprintf(format, args...), result.GetRefusal())
	}
	return result
}

// rejects runs a command that must fail for a reason.
func (s *tally) rejects(reason logv1.Reason, format string, args ...any) {
	s.Helper()
	if got := s.try(format, args...).GetRefusal(); got.GetReason() != reason {
		s.Errorf("%s: got %v, want %v", fmt.Sprintf(format, args...), got, reason)
	}
}

// sessions grants the leases from first to last.
func (s *tally) sessions(first, last int, ttl string) {
	s.Helper()
	for id := first; id <= last; id++ {
		s.must("grant-lease id=%d ttl=%s", id, ttl)
	}
}

// expire advances the clock and fires the due timers as the leader does. It returns the number of
// commands, and the most records that one of them touched.
func (s *tally) expire(ms core.Clock) (commands, most int) {
	s.Helper()
	s.clock += ms
	for more := true; more; commands++ {
		result := s.must("expire-timers limit=500").GetExpireTimers()
		if more, most = result.GetMore(), max(most, s.touched); more && result.GetFired() == 0 {
			s.Fatal("timers are due, but none fires")
		}
	}
	return commands, most
}

// undo rolls back all but the first commands.
func (s *tally) undo(keep int) {
	for ; len(s.done) > keep; s.done = s.done[:len(s.done)-1] {
		s.done[len(s.done)-1].Rollback(0)
	}
}

// atMost fails unless the cost at the larger size is at most factor times that at the smaller one.
func atMost(t *testing.T, what string, factor, small, large int) {
	t.Helper()
	t.Logf("%s: %d and %d records", what, small, large)
	if large > factor*small {
		t.Errorf("%s touches %d records at the larger size, more than %d times %d", what, large, factor, small)
	}
}
