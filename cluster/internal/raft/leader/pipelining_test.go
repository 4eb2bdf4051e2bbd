package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/statemachine/entry"
)

const roundTrip = 20 * time.Millisecond

// farApart runs a test with a serving leader whose followers are a round trip away.
func farApart(t *testing.T, test func(t *testing.T, l *fakeLog)) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, func(c *Config) {
			c.RoundTrip = func() time.Duration { return roundTrip }
		})
		l.open(5)
		l.serve()
		l.must(0)
		first := l.wantNext(0)
		<-time.After(roundTrip + 4*time.Millisecond)
		l.apply(first)
		<-time.After(lookPause) // until repair rests
		test(t, l)
	})
}

// Commands do not wait for the entries in flight, each of which names the one before. After a burst,
// they wait for their turn and share an entry.
func TestEntriesOverlap(t *testing.T) {
	farApart(t, func(t *testing.T, l *fakeLog) {
		var before uint64
		for n := range uint32(5) {
			l.must(n)
			header := l.wantNext(n).Header
			if header.GetFollows() != before {
				t.Errorf("entry %d follows %d, want %d", n, header.GetFollows(), before)
			}
			before = header.GetBatchId()
		}
		l.must(5, 6, 7)
		l.wantNext()
		<-time.After(roundTrip / 10)
		l.wantNext(5, 6, 7)
		if l.Drained() {
			t.Error("drained with entries in flight")
		}
	})
}

func TestBytesInFlightAreBounded(t *testing.T) {
	farApart(t, func(t *testing.T, l *fakeLog) {
		if _, err := l.Submit(nil, [][]byte{numberedCommand(1, maxBytesInFlight)}, nil); err != nil {
			t.Fatal(err)
		}
		large := l.wantNext(1)
		l.must(2)
		<-time.After(roundTrip)
		l.wantNext()
		l.apply(large)
		l.wantNext(2)
	})
}

// A dropped entry is proposed again with those after it, in order and before any new one, with the same
// IDs and a clock that does not go back.
func TestDroppedEntryKeepsItsPlace(t *testing.T) {
	farApart(t, func(t *testing.T, l *fakeLog) {
		var pending []Pending
		var flying []entry.Entry
		for n := range uint32(4) {
			l.dropNext = n == 1
			pending = append(pending, l.must(n)...)
			flying = append(flying, l.wantNext(n))
		}
		l.busy = 1
		<-time.After(lookPause + proposePause/2)
		pending = append(pending, l.must(4)...)
		l.wantNext()
		l.apply(flying[0])
		<-time.After(2 * proposePause)

		before := flying[0].Header
		for n := uint32(1); n <= 4; n++ {
			e := l.wantNext(n)
			if e.Header.GetFollows() != before.GetBatchId() || e.Header.GetClockMs() < before.GetClockMs() ||
				n < 4 && e.Header.GetBatchId() != flying[n].Header.GetBatchId() {
				t.Errorf("entry %d has the header %v after %v", n, e.Header, before)
			}
			before = e.Header
			l.apply(e)
		}
		for n, p := range pending {
			l.wantResult(p, uint32(n))
		}
		if !l.Drained() {
			t.Error("not drained")
		}
	})
}

// If the epoch ends during a retry, only a batch that is certainly not in the log fails at once.
// Promise T2
func TestDeposedWhileRetrying(t *testing.T) {
	farApart(t, func(t *testing.T, l *fakeLog) {
		l.must(0)
		l.wantNext(0)
		l.dropNext = true
		pending := l.must(1, 2)
		l.wantNext(1)
		l.wantNext(2)
		<-time.After(lookPause + proposePause/2)
		l.shut()
		l.wantError(pending[0], ErrNotApplied)
		l.wantNext()
		select {
		case <-pending[1].Done():
			t.Error("a batch that Raft accepted was decided without the log")
		default:
		}
		l.claimedBy(6)
		l.wantError(pending[1], ErrNotApplied)
	})
}
