package leader

import (
	"testing"
	"testing/synctest"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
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
					if _, err := s.Submit(nil, [][]byte{numberedCommand(c.command, MaxBatchBytes)}, nil); err != nil { // the same namespace cannot pass it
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

// Promise T6: a renewal that is late by the applied state may be in time by a renewal in flight.
func TestStallWithARenewalInFlight(t *testing.T) {
	const start, deadline, renewal = 8000, 9000, 2
	synctest.Test(t, func(t *testing.T) {
		s := &shard{fakeLog: fakeLog{t: t, proposed: make(chan entry.Entry, 10)}}
		s.Leader = New(s, s, Config{
			MaxOps: 10, MaxBytes: 8 << 20, NextLeaseDue: s.NextDue,
			RoundTrip: func() time.Duration { return roundTrip },
			RenewalDeadline: func(command []byte) (int64, bool) {
				return deadline, string(command) == string(numberedCommand(renewal, 1))
			},
		})
		s.logged.Store(start)
		s.due.Store(deadline)
		s.clock.start(start)
		s.mu.accepting, s.mu.serving = true, true
		s.mu.window.Observe(roundTrip)

		var flying []entry.Entry
		for _, size := range []int{maxBytesInFlight / 2, 1, maxBytesInFlight / 2} {
			if _, err := s.Submit(nil, [][]byte{numberedCommand(renewal, size)}, nil); err != nil {
				t.Fatal(err)
			}
			flying = append(flying, <-s.proposed)
		}
		<-time.After(1100 * time.Millisecond)
		s.must(renewal)
		<-time.After(1500 * time.Millisecond)
		s.apply(flying[0])
		if got := (<-s.proposed).Header.GetClockMs(); got != start {
			t.Errorf("the second renewal has clock %d, want %d", got, start)
		}
	})
}

// Promise T6: a new entry of another namespace that passes a waiting renewal does not pass its deadline.
func TestPassingEntryDoesNotExpireARenewedLease(t *testing.T) {
	const start, deadline, busy, quiet = 8000, 9000, 1, 2
	synctest.Test(t, func(t *testing.T) {
		renewal := numberedCommand(busy, 2)
		s := &shard{fakeLog: fakeLog{t: t, proposed: make(chan entry.Entry, 10)}}
		s.Leader = New(s, s, Config{
			MaxOps: 10, MaxBytes: 4 << 20, NextLeaseDue: s.NextDue,
			RenewalDeadline: func(command []byte) (int64, bool) { return deadline, string(command) == string(renewal) },
		})
		s.logged.Store(start)
		s.due.Store(deadline)
		s.clock.start(start)
		s.mu.accepting, s.mu.serving = true, true

		s.must(busy)
		last := <-s.proposed
		if _, err := s.Submit(nil, [][]byte{numberedCommand(busy, MaxBatchBytes), renewal}, nil); err != nil {
			t.Fatal(err)
		}
		<-time.After(2500 * time.Millisecond)
		s.must(quiet)
		for _, want := range []uint32{quiet, busy, busy} {
			s.apply(last)
			last = <-s.proposed
			if clock := last.Header.GetClockMs(); clock >= deadline || numbersOf(last)[0] != want {
				t.Errorf("the entry with %v has clock %d, want namespace %d before %d", numbersOf(last), clock, want, deadline)
			}
			s.logged.Store(last.Header.GetClockMs())
			<-time.After(2 * time.Millisecond)
		}
		s.apply(last)
	})
}

// Renewals wait for each other, but not for so long that they need protection (promise T6).
func TestRenewalsShareAnEntry(t *testing.T) {
	for name, c := range map[string]struct {
		last *logv1.Command // nil: no further command arrives
		want time.Duration
	}{
		"only renewals": {want: renewalPause},
		"a put":         {last: &logv1.Command{Body: &logv1.Command_Put{Put: &logv1.Put{}}}, want: 3 * time.Millisecond},
		"a presence stream": {
			last: &logv1.Command{Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{Attach: &logv1.PresenceStream{}}}},
			want: 3 * time.Millisecond,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShard(t)
				defer close(s.elect(1))
				synctest.Wait()
				submit := func(command *logv1.Command) {
					if _, err := s.Submit(nil, [][]byte{s.encodeCommand(command)}, nil); err != nil {
						t.Fatal(err)
					}
				}
				renewal := &logv1.Command{Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: 7}}}
				start := time.Now()
				submit(renewal)
				s.apply(<-s.proposed)
				if waited := time.Since(start); waited != 0 {
					t.Errorf("the first renewal waited for %v", waited)
				}
				commands := 3
				for range commands {
					submit(renewal)
					<-time.After(time.Millisecond)
				}
				if c.last != nil {
					submit(c.last)
					commands++
				}
				e := <-s.proposed
				if after := time.Since(start); len(e.Commands) != commands || after != c.want || after >= stallAfter {
					t.Errorf("an entry with %d commands after %v, want %d after %v", len(e.Commands), after, commands, c.want)
				}
				s.apply(e)
			})
		})
	}
}

// A caller that renews many leases in turn seldom waits, because nothing would join its renewals.
func TestSerialRenewalsSeldomWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShard(t)
		defer close(s.elect(1))
		synctest.Wait()
		const renewals, commit = 200, time.Millisecond
		start := time.Now()
		for range renewals {
			renewal := s.encodeCommand(&logv1.Command{Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: 7}}})
			if _, err := s.Submit(nil, [][]byte{renewal}, nil); err != nil {
				t.Fatal(err)
			}
			e := <-s.proposed
			<-time.After(commit)
			s.apply(e)
		}
		if took := time.Since(start); took > renewals*commit*5/4 {
			t.Errorf("%d commits of %v took %v", renewals, commit, took)
		}
	})
}

// Promise T6: routine renewals wait longer only while no deadline is near, and no other command waits with them.
func TestRoutineRenewalsWaitWhileDeadlinesAreFar(t *testing.T) {
	const start = 8000
	routine := &logv1.Command{Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: 7, Routine: true}}}
	update := func(u *logv1.UpdateInstance) *logv1.Command {
		return &logv1.Command{Body: &logv1.Command_UpdateInstance{UpdateInstance: u}}
	}
	for name, c := range map[string]struct {
		deadline    time.Duration
		last        *logv1.Command
		least, most time.Duration
	}{
		"far":             {time.Minute, routine, routinePause, routinePause},
		"nearer":          {3200 * time.Millisecond, routine, 49 * time.Millisecond, 50 * time.Millisecond},
		"near":            {300 * time.Millisecond, routine, renewalPause, renewalPause},
		"another renewal": {time.Minute, &logv1.Command{Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: 7}}}, renewalPause, renewalPause},
		"a poll":          {time.Minute, update(&logv1.UpdateInstance{LeaseId: 7}), routinePause, routinePause},
		"a new weight":    {time.Minute, update(&logv1.UpdateInstance{LeaseId: 7, Weight: new(uint32)}), time.Millisecond, time.Millisecond},
		"a put":           {time.Minute, &logv1.Command{Body: &logv1.Command_Put{Put: &logv1.Put{}}}, time.Millisecond, time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &shard{fakeLog: fakeLog{t: t, proposed: make(chan entry.Entry, 10)}}
				s.Leader = New(s, s, Config{MaxOps: 10, MaxBytes: 4 << 20, NextLeaseDue: s.NextDue})
				s.logged.Store(start)
				s.due.Store(start + c.deadline.Milliseconds())
				s.clock.start(start)
				s.mu.accepting, s.mu.serving = true, true
				submit := func(command *logv1.Command) {
					if _, err := s.Submit(nil, [][]byte{s.encodeCommand(command)}, nil); err != nil {
						t.Fatal(err)
					}
				}
				began := time.Now()
				submit(routine)
				s.apply(<-s.proposed)
				submit(routine)
				<-time.After(time.Millisecond)
				submit(c.last)
				e := <-s.proposed
				if after := time.Since(began); len(e.Commands) != 2 || after < c.least || after > c.most {
					t.Errorf("an entry with %d commands after %v, want 2 after %v to %v", len(e.Commands), after, c.least, c.most)
				}
				s.apply(e)
			})
		})
	}
}
