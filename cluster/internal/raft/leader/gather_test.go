package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// inBubble runs a test with a serving leader whose entries take 1 ms.
func inBubble(t *testing.T, test func(t *testing.T, l *fakeLog, land func(e entry.Entry))) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t)
		l.open(5)
		l.serve()
		test(t, l, func(e entry.Entry) {
			<-time.After(time.Millisecond)
			l.apply(e)
			synctest.Wait()
		})
	})
}

// wantNext checks the numbers of the next entry; none means that it has not begun.
func (l *fakeLog) wantNext(numbers ...uint32) (e entry.Entry) {
	l.t.Helper()
	synctest.Wait()
	select {
	case e = <-l.proposed:
	default:
	}
	if diff := cmp.Diff(numbers, numbersOf(e)); diff != "" {
		l.t.Errorf("the next entry (-want +got):\n%s", diff)
	}
	return e
}

// Callers that come back at once share their entries with those who waited meanwhile.
func TestCallersGather(t *testing.T) {
	inBubble(t, func(t *testing.T, l *fakeLog, land func(entry.Entry)) {
		l.must(1)
		first := l.wantNext(1)
		l.must(2, 3, 4)
		land(first)
		l.wantNext()
		l.must(1)
		next := l.wantNext(2, 3, 4, 1)
		for range 5 {
			land(next)
			l.must(1, 2)
			l.wantNext()
			l.must(3, 4)
			next = l.wantNext(1, 2, 3, 4)
		}
	})
}

// A single caller never waits for others.
func TestSingleCallerDoesNotWait(t *testing.T) {
	inBubble(t, func(t *testing.T, l *fakeLog, land func(entry.Entry)) {
		for range 5 {
			l.must(1)
			land(l.wantNext(1))
		}
	})
}

// An entry waits as long as the one before took, and more and more entries do not wait at all
// while nobody comes back.
func TestVainWaitsAreRare(t *testing.T) {
	inBubble(t, func(t *testing.T, l *fakeLog, land func(entry.Entry)) {
		waits := 0
		l.must(0)
		flying := l.wantNext(0)
		for n := range uint32(1000) {
			l.must(n + 1) // while the last one is in flight, and that one's caller never comes back
			land(flying)
			if len(l.proposed) == 0 {
				waits++
				<-time.After(time.Millisecond)
			}
			flying = l.wantNext(n + 1)
		}
		if waits < 5 || waits > 12 {
			t.Errorf("%d of 1000 entries waited", waits)
		}
	})
}

// Who has a place in a line does not come back, and the next holder does.
func TestCallersAfterHandOver(t *testing.T) {
	waits := &logv1.Result{Body: &logv1.Result_AcquireMutex{AcquireMutex: &logv1.AcquireMutexResult{Ticket: 1 << 40}}}
	holds := &logv1.Result{Body: &logv1.Result_AcquireMutex{AcquireMutex: &logv1.AcquireMutexResult{Token: 7}}}
	free := &logv1.Result{Body: &logv1.Result_ReleaseMutex{ReleaseMutex: &logv1.ReleaseMutexResult{}}}
	next := &logv1.Result{Body: &logv1.Result_ReleaseMutex{ReleaseMutex: &logv1.ReleaseMutexResult{NextToken: 1 << 40}}}
	leads := &logv1.Result{Body: &logv1.Result_Resign{Resign: &logv1.ResignResult{NextTerm: 8}}}
	stands := &logv1.Result{Body: &logv1.Result_Campaign{Campaign: &logv1.CampaignResult{Ticket: 9}}}
	idle := &logv1.Result{Body: &logv1.Result_ClaimJobs{ClaimJobs: &logv1.ClaimJobsResult{Ticket: 9}}}
	several := &logv1.Result{Body: &logv1.Result_AcquireLocks{AcquireLocks: &logv1.AcquireLocksResult{Ticket: 9}}}
	for want, results := range [][]*logv1.Result{
		0: {
			waits, stands, idle, several,
			{Body: &logv1.Result_ChangeLock{ChangeLock: &logv1.ChangeLockResult{Ticket: 9}}},
			{Body: &logv1.Result_AwaitCounter{AwaitCounter: &logv1.AwaitCounterResult{Ticket: 9}}},
			{Body: &logv1.Result_EnterBarrier{EnterBarrier: &logv1.EnterBarrierResult{Ticket: 9}}},
			{Body: &logv1.Result_LeaveBarrier{LeaveBarrier: &logv1.LeaveBarrierResult{Ticket: 9}}},
		},
		1: {free, waits},
		2: {next, waits},
		3: {leads, holds, stands},
		4: {next, free, {}},
	} {
		if got := callers(results); got != want {
			t.Errorf("%d callers go on after %v, want %d", got, results, want)
		}
	}
}

// A request for a mutex that is held shares its entry with the release that comes next.
func TestHandOverTakesOneEntry(t *testing.T) {
	inBubble(t, func(t *testing.T, l *fakeLog, _ func(entry.Entry)) {
		land := func(e entry.Entry, results ...*logv1.Result) {
			<-time.After(time.Millisecond)
			l.Applied(e.Header.GetBatchId(), results)
			synctest.Wait()
		}
		waits := &logv1.Result{Body: &logv1.Result_AcquireMutex{AcquireMutex: &logv1.AcquireMutexResult{Ticket: 1}}}
		next := &logv1.Result{Body: &logv1.Result_ReleaseMutex{ReleaseMutex: &logv1.ReleaseMutexResult{NextToken: 2}}}
		const acquire, release = 1, 2
		l.must(release)
		flying := l.wantNext(release)
		land(flying, next)
		for range 5 {
			l.must(acquire) // by who has released it
			l.wantNext()
			l.must(release) // by the next holder
			land(l.wantNext(acquire, release), waits, next)
		}
		l.must(acquire)
		<-time.After(time.Millisecond) // the holder works for longer
		land(l.wantNext(acquire), waits)
		l.must(release) // nobody else is expected
		l.wantNext(release)
	})
}
