package leader

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// fakeLog is a leader with a Raft that accepts entries and applies them on request of
// the test.
type fakeLog struct {
	*Leader
	t        *testing.T
	proposed chan entry.Entry
	busy     int  // how many proposals are turned away first
	dropNext bool // Raft accepts the next proposal and then drops it
}

func newFakeLog(t *testing.T, change ...func(*Config)) *fakeLog {
	l := &fakeLog{t: t, proposed: make(chan entry.Entry, 10)}
	config := Config{MaxOps: 3000, MaxBytes: 4 << 20}
	for _, f := range change {
		f(&config)
	}
	l.Leader = New(l, nil, config)
	l.clock.start(1000)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { l.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return l
}

// Leads implements Raft: the tests open and shut epochs themselves.
func (l *fakeLog) Leads() (term uint64, moved <-chan struct{}) { return 0, nil }

// Propose implements Raft.
func (l *fakeLog) Propose(data []byte) (Proposal, error) {
	if l.busy > 0 {
		l.busy--
		return nil, dragonboat.ErrSystemBusy
	}
	e, err := entry.Decode(data)
	if err != nil {
		l.t.Error(err)
	}
	l.proposed <- e
	if l.dropNext {
		l.dropNext = false
		return newDropped(), nil
	}
	return silent{}, nil
}

// dropped is a proposal that Raft has dropped.
type dropped chan dragonboat.RequestResult

// newDropped finds the result code, which Dragonboat does not export.
func newDropped() dropped {
	var result dragonboat.RequestResult
	code := reflect.ValueOf(&result).Elem().FieldByName("code")
	for code = reflect.NewAt(code.Type(), code.Addr().UnsafePointer()).Elem(); !result.Dropped(); {
		code.SetInt(code.Int() + 1)
	}
	results := make(dropped, 1)
	results <- result
	return results
}

func (d dropped) ResultC() chan dragonboat.RequestResult { return d }
func (dropped) Release()                                 {}

// silent is a proposal without a result.
type silent struct{}

func (silent) ResultC() chan dragonboat.RequestResult { return nil }
func (silent) Release()                               {}

// apply answers each command with its key as the result's revision.
func (l *fakeLog) apply(e entry.Entry) {
	results := make([]*logv1.Result, len(e.Commands))
	for i, c := range e.Commands {
		results[i] = &logv1.Result{Revision: int64(c.GetNamespaceId())}
	}
	l.Applied(e.Header.GetBatchId(), results)
}

// claimedBy applies the claim of a later leader.
func (l *fakeLog) claimedBy(epoch uint64) {
	l.Applied(0, []*logv1.Result{{Body: &logv1.Result_ClaimEpoch{ClaimEpoch: &logv1.ClaimEpochResult{Epoch: epoch}}}})
}

// numberedCommand returns a command that is identified by its namespace.
func numberedCommand(n uint32, size int) []byte {
	return New(nil, nil, Config{}).encodeCommand(&logv1.Command{NamespaceId: n, Body: &logv1.Command_Put{
		Put: &logv1.Put{Value: make([]byte, size)},
	}})
}

func (l *fakeLog) must(numbers ...uint32) []Pending {
	l.t.Helper()
	var pending []Pending
	for _, n := range numbers {
		var err error
		if pending, err = l.Submit(pending, [][]byte{numberedCommand(n, 1)}, nil); err != nil {
			l.t.Fatal(err)
		}
	}
	return pending
}

func numbersOf(e entry.Entry) []uint32 {
	var numbers []uint32
	for _, c := range e.Commands {
		numbers = append(numbers, c.GetNamespaceId())
	}
	return numbers
}

func (l *fakeLog) wantResult(p Pending, n uint32) {
	l.t.Helper()
	result, err := l.Wait(context.Background(), p)
	if err != nil || result.GetRevision() != int64(n) {
		l.t.Errorf("result %v, %v, want that of command %d", result, err, n)
	}
}

func (l *fakeLog) wantError(p Pending, want error) {
	l.t.Helper()
	if result, err := l.Wait(context.Background(), p); !errors.Is(err, want) {
		l.t.Errorf("result %v, %v, want error %v", result, err, want)
	}
}

// While an entry is in flight the next one fills; each caller gets its own
// result.
func TestBatchWhileInFlight(t *testing.T) {
	l := newFakeLog(t)
	l.open(5)
	l.serve()
	first := l.must(1)
	alone := <-l.proposed
	rest := l.must(2, 3, 4)
	l.apply(alone)
	together := <-l.proposed
	if diff := cmp.Diff([]uint32{2, 3, 4}, numbersOf(together)); diff != "" {
		t.Errorf("second entry (-want +got):\n%s", diff)
	}
	if h := together.Header; h.GetEpoch() != 5 || h.GetClockMs() < 1000 || h.GetWallMs() == 0 {
		t.Errorf("header %v", h)
	}
	l.apply(together)
	l.wantResult(first[0], 1)
	for i, p := range rest {
		l.wantResult(p, uint32(i+2))
	}
}

// A batch and the queue respect their limits.
func TestBatchLimits(t *testing.T) {
	l := newFakeLog(t)
	l.open(5)
	for n := range uint32(2500) {
		l.must(n)
	}
	l.serve()
	for _, want := range []int{1000, 1000, 500} {
		e := <-l.proposed
		if len(e.Commands) != want {
			t.Errorf("%d commands in a batch, want %d", len(e.Commands), want)
		}
		l.apply(e)
	}

	l.open(6)
	for n := range uint32(3) {
		if _, err := l.Submit(nil, [][]byte{numberedCommand(n, 600<<10)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	l.serve()
	for range 3 {
		e := <-l.proposed
		if len(e.Commands) != 1 {
			t.Errorf("%d commands of 600 KiB in a batch", len(e.Commands))
		}
		l.apply(e)
	}

	l.open(7)
	for n := range uint32(3000) {
		l.must(n)
	}
	if _, err := l.Submit(nil, [][]byte{numberedCommand(1, 1)}, nil); !errors.Is(err, api.ErrOverloaded) {
		t.Errorf("one more than the queue holds: %v", err)
	}
	if _, err := l.Submit(nil, [][]byte{make([]byte, MaxCommandBytes+1)}, nil); !errors.Is(err, api.ErrTooLarge) {
		t.Errorf("a command that fits nowhere: %v", err)
	}
	l.shut()
}

// A caller that gives up withdraws a queued command, but not one in flight, whose
// outcome stays unknown. The other callers still get their own results.
func TestGiveUp(t *testing.T) {
	l := newFakeLog(t)
	l.open(5)
	pending := l.must(1, 2, 3)
	over, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := l.Wait(over, pending[1]); !errors.Is(err, ErrNotApplied) {
		t.Errorf("a command that was taken back: %v", err)
	}
	l.serve()
	e := <-l.proposed
	if diff := cmp.Diff([]uint32{1, 3}, numbersOf(e)); diff != "" {
		t.Errorf("entry (-want +got):\n%s", diff)
	}
	if _, err := l.Wait(over, pending[2]); !errors.Is(err, api.ErrOutcomeUnknown) {
		t.Errorf("a command in flight: %v", err)
	}
	l.apply(e)
	l.wantResult(pending[0], 1)
	l.wantResult(pending[2], 3)
}

// When the leader is deposed, queued commands fail, and the log decides those in
// flight: by their results, or by a later claim without them. Promise T2
func TestDeposed(t *testing.T) {
	for _, appliedFirst := range []bool{true, false} {
		t.Run(fmt.Sprint("applied first: ", appliedFirst), func(t *testing.T) {
			l := newFakeLog(t)
			l.open(5)
			l.serve()
			flying := l.must(1)
			e := <-l.proposed
			waiting := l.must(2)
			l.shut()
			l.wantError(waiting[0], ErrNotApplied)
			if _, err := l.Submit(nil, [][]byte{numberedCommand(3, 1)}, nil); !errors.Is(err, ErrNotApplied) {
				t.Errorf("submit without leading: %v", err)
			}
			l.claimedBy(5)
			if appliedFirst {
				l.apply(e)
				l.claimedBy(6)
				l.wantResult(flying[0], 1)
				return
			}
			l.claimedBy(6)
			l.wantError(flying[0], ErrNotApplied)

			// The old epoch does not block the next one.
			l.open(7)
			l.serve()
			again := l.must(4)
			l.apply(<-l.proposed)
			l.wantResult(again[0], 4)
		})
	}
}

// A batch that the state machine refused because of its epoch was not applied.
func TestStaleEpoch(t *testing.T) {
	l := newFakeLog(t)
	l.open(5)
	l.serve()
	pending := l.must(1)
	e := <-l.proposed
	l.Applied(e.Header.GetBatchId(), []*logv1.Result{{Refusal: &logv1.Refusal{Reason: logv1.Reason_REASON_STALE_EPOCH}}})
	l.wantError(pending[0], ErrNotApplied)
}

// After a snapshot that skips log entries, and after a stop, the outcome is unknown.
func TestAbandoned(t *testing.T) {
	l := newFakeLog(t)
	l.open(5)
	l.serve()
	pending := l.must(1)
	<-l.proposed
	l.Abandon()
	l.wantError(pending[0], api.ErrOutcomeUnknown)

	pending = l.must(2)
	<-l.proposed
	l.Stop()
	l.wantError(pending[0], api.ErrOutcomeUnknown)
	if _, err := l.Submit(nil, [][]byte{numberedCommand(3, 1)}, nil); !errors.Is(err, ErrNotApplied) {
		t.Errorf("submit after the stop: %v", err)
	}
}

// While Raft is busy, a batch is retried.
func TestBusy(t *testing.T) {
	l := newFakeLog(t)
	l.busy = 3
	l.open(5)
	l.serve()
	pending := l.must(1)
	l.apply(<-l.proposed)
	l.wantResult(pending[0], 1)
}

// Commands without room are decided at once; the others proceed.
func TestNoRoomForSome(t *testing.T) {
	l := newFakeLog(t)
	l.open(5)
	l.serve()
	pending, err := l.Submit(nil, [][]byte{numberedCommand(1, 1), numberedCommand(2, 1), numberedCommand(3, 1)}, []bool{true, false, true})
	if err != nil {
		t.Fatal(err)
	}
	l.wantError(pending[0], api.ErrNoSpace)
	l.wantError(pending[2], api.ErrNoSpace)
	l.apply(<-l.proposed)
	l.wantResult(pending[1], 2)
}
