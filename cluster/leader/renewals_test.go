package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/statemachine/entry"
)

// Promise T6: while a stalled shard has a renewal waiting that arrived in time, no entry passes the
// lease's deadline. Afterwards the clock continues from there. Otherwise a stall costs no time.
func TestStallDoesNotExpireARenewedLease(t *testing.T) {
	const start, deadline, stall = 8000, 9000, 2500 * time.Millisecond
	const plain, renewal = 1, 2
	unpaused := start + (stall + longestGather).Milliseconds()
	for name, c := range map[string]struct {
		command uint32
		arrives time.Duration
		behind  bool // an entry without a renewal is ahead of it
		want    int64
	}{
		"in time":        {command: renewal, arrives: 900 * time.Millisecond, want: deadline - 1},
		"behind another": {command: renewal, arrives: 900 * time.Millisecond, behind: true, want: deadline - 1},
		"too late":       {command: renewal, arrives: 1100 * time.Millisecond, want: unpaused},
		"no renewal":     {command: plain, arrives: 900 * time.Millisecond, want: unpaused},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &shard{fakeLog: fakeLog{t: t, proposed: make(chan entry.Entry, 10)}}
				s.Leader = New(s, s, Config{
					MaxOps: 10, MaxBytes: 4 << 20, NextLeaseDue: s.NextDue,
					RenewalDeadline: func(command []byte) (int64, bool) {
						return deadline, string(command) == string(numberedCommand(renewal, 1))
					},
				})
				s.logged.Store(start)
				s.due.Store(deadline)
				s.clock.start(start)
				s.mu.accepting, s.mu.serving = true, true

				s.must(plain)
				stalled := <-s.proposed
				<-time.After(c.arrives)
				entries := 1
				if c.behind {
					entries++
					if _, err := s.Submit(nil, [][]byte{numberedCommand(plain, MaxBatchBytes)}, nil); err != nil {
						t.Fatal(err)
					}
				}
				s.must(c.command)
				<-time.After(stall - c.arrives)

				for s.apply(stalled); entries > 0; entries-- {
					e := <-s.proposed
					if got := e.Header.GetClockMs(); got != c.want {
						t.Errorf("the entry with %v has clock %d, want %d", numbersOf(e), got, c.want)
					}
					s.logged.Store(e.Header.GetClockMs())
					<-time.After(2 * time.Millisecond) // the entry takes its time
					s.apply(e)
				}
				before := s.clock.now()
				<-time.After(time.Second)
				if now := s.clock.now(); now != before+1000 || before > c.want+10 {
					t.Errorf("the clock went from %d to %d in a second", before, now)
				}
			})
		})
	}
}
