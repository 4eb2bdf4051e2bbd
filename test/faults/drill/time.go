package drill

import (
	"fmt"
	"strings"
	"sync"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// Time has the drills that need to know what happens to the clocks.
var Time = []Drill{
	{Name: "clocks", Proves: []string{"P2", "P3", "P5", "P6", "P7", "P10", "T1", "T7"}, nodes: 3, run: wrongClocks},
	{Name: "one-clock", Proves: []string{"T7"}, nodes: 3, production: true, run: oneWrongClock},
	{Name: "outage", Proves: []string{"G10", "L2", "L6", "T1", "T6"}, nodes: 3, run: outage},
	{Name: "old-schedule", Proves: []string{"P9"}, nodes: 3, run: restoreOldSchedule},
}

func (s *site) moveClocks(by time.Duration, nodes ...*rig.Node) {
	for _, n := range nodes {
		s.OK(must(must(n.Process()).WallClock())(by))
	}
}

func wrongClocks(s *site) {
	const day = 24 * time.Hour
	s.launch()
	ctx, c, hold := s.ctx, s.root, s.hold(s.root, time.Minute)
	names := []string{conclave.MissedOnce: "once", conclave.MissedAll: "all", conclave.MissedNone: "none"}
	create := func() (next []time.Time) {
		for missed, name := range names {
			plan := conclave.Schedule{Cron: "@every 1h", Queue: name, Missed: conclave.Missed(missed)}
			next = append(next, must(c.Schedule(name).Create(ctx, plan, conclave.Replace()))[0])
		}
		return next
	}
	jobs := func() any {
		var counts []int64
		for _, name := range names {
			counts = append(counts, must(c.Schedule(name).Info(ctx)).Jobs)
		}
		return counts
	}
	once := func() *conclave.ScheduleInfo { return must(c.Schedule("once").Info(ctx)) }
	s.sleep(2 * time.Second) // until the nodes have compared their clocks
	next, hours, leader := create(), 2+s.rand.IntN(5), must(s.Leader(ctx))
	ahead := time.Duration(hours)*time.Hour + 30*time.Minute
	s.moveClocks(ahead, leader)
	s.await("T7", "whether the wrong clock is reported", func() any {
		return strings.Contains(fmt.Sprint(must(c.ClusterView(ctx)).Warnings), "the clock of "+leader.Name())
	}, true)
	s.sleep(11 * time.Second) // a leader checks the time at least this often
	s.Equal("T7", "the jobs under a leader with a wrong clock", jobs(), "[0 0 0]")
	s.Equal("P7", "the next times after a replacement", create(), next)

	s.moveClocks(ahead, s.except(leader)...)
	s.sleep(s.moment())
	s.OK(s.retry(func() error { return c.MoveLeader(ctx, oneOf(s, s.Nodes()...).Name(), rig.DefaultShard) }))
	s.await("P5", "the jobs of missed times", jobs, []int{1, hours, 0})
	s.Equal("P5", "the times without a job", once().MissedTimes, hours-1)
	s.Equal("P2", "the jobs in the queue", must(c.Queue("all").Stats(ctx)).Enqueued, hours)
	s.moveClocks(-ahead, s.Nodes()...)
	s.await("P10", "whether the next time is within the hour", func() any { return time.Until(once().Next[0]) < time.Hour+time.Minute }, true)

	// Berlin skips the hour from 02:00 on the last Sunday of March, which is at 01:00 UTC.
	gap := time.Date(time.Now().Year()+2, time.March, 31, 1, 0, 0, 0, time.UTC)
	gap = gap.AddDate(0, 0, -int(gap.Weekday()))
	ahead = time.Until(gap) - day/2
	s.moveClocks(ahead, s.Nodes()...)
	s.await("P6", "whether a long jump pauses a schedule", func() any { return once().Paused }, true)
	s.sleep(2 * time.Second)
	times := must(c.Schedule("night").Create(ctx, conclave.Schedule{Cron: "30 2 * * *", TimeZone: "Europe/Berlin", Queue: "night"}))
	s.Equal("P3", "the times after the gap", []any{times[0].Sub(gap), times[1].Sub(gap)}, "[30m0s 23h30m0s]")
	s.moveClocks(-ahead, s.Nodes()...)
	s.await("P10", "whether the pause outlasts the correction", func() any { return once().Paused }, false)
	s.Accepted("T1", "the guard of a hold after the jumps", s.tryGuard(c, hold))
}

// oneWrongClock puts a leader's or a follower's clock ahead and behind. Nothing that the node does may show it.
func oneWrongClock(s *site) {
	s.launch("--auth-token-ttl", "5")
	s.addUser("ada", password)
	s.sleep(2 * time.Second) // until the nodes have compared their clocks
	for _, sign := range []time.Duration{1, -1} {
		// The certificates are valid from an hour ago.
		n, by := oneOf(s, s.Nodes()...), sign*oneOf(s, 10*time.Second, 30*time.Minute)
		s.moveClocks(by, n)
		s.sleep(3 * time.Second)
		s.requireTrueTime(n)
		s.OK(s.retry(func() error { return s.root.MoveLeader(s.ctx, n.Name(), rig.DefaultShard) }))
		s.requireTrueTime(n)
		s.moveClocks(-by, n)
	}
}

// requireTrueTime checks each use of the cluster time through one node.
func (s *site) requireTrueTime(n *rig.Node) {
	const margin = time.Second
	ctx, c, began := s.ctx, s.at(n), time.Now()
	isNow := func(what string, at time.Time) {
		s.Require("T7", at.After(began.Add(-margin)) && time.Until(at) < margin, "at %s, %s is %v off", n.Name(), what, time.Until(at))
	}
	isNow("the cluster time", must(c.ClusterView(ctx)).Now)

	const period = 5 * time.Second
	name := fmt.Sprint("every-", s.rand.Uint64())
	first := must(c.Schedule(name).Create(ctx, conclave.Schedule{Cron: "@every " + period.String(), Queue: name}))[0]
	s.Require("T7", first.After(began.Add(-margin)) && time.Until(first) < period+margin, "at %s, a new schedule starts in %v", n.Name(), time.Until(first))
	s.await("T7", "whether the schedule has fired", func() any { return must(c.Schedule(name).Info(ctx)).Jobs > 0 }, true)
	s.Require("T7", time.Since(first).Abs() < 3*margin, "a schedule fired %v after its time", time.Since(first))

	token := must(s.etcd("root", n).Authenticate(ctx, "ada", password)).Token
	must(c.Put(ctx, name, "before"))
	for _, at := range s.Nodes() {
		s.Accepted("T7", "a new token of "+n.Name()+" at "+at.Name(), s.putWith(token, at))
	}
	between := time.Now().Add(3 * time.Second)
	s.sleep(6 * time.Second)
	for _, at := range s.Nodes() {
		s.Rejected("T7", "an expired token of "+n.Name()+" at "+at.Name(), s.putWith(token, at), conclave.ErrUnauthenticated)
	}
	must(c.Put(ctx, name, "after"))
	for _, err := range c.Revert(ctx, name, conclave.RevertOptions{ToTime: between}) {
		s.Accepted("T7", "a revert to a time", err)
	}
	s.Equal("T7", "the value after a revert to a time", string(must(c.Get(ctx, name)).Value), "before")
}

// outage stops all nodes for longer than a session's TTL.
func outage(s *site) {
	const ttl, quiet = time.Minute, 8 * time.Second
	s.launch()
	s.renewDuringStall()
	ctx, c := s.ctx, s.root
	lease := must(c.GrantLease(ctx, conclave.WithTTL(time.Hour)))
	used := func() time.Duration { return time.Hour - must(c.GetLease(ctx, lease)).Remaining }
	s.sleep(5 * time.Second)
	renewed := time.Now()
	must(c.RenewLease(ctx, lease))
	s.sleep(5 * time.Second)
	web := conclave.Instance{Service: "web", ID: "1", Address: "127.0.0.1:80"}
	register := func() conclave.Instance {
		return must(must(c.NewSession(ctx, conclave.WithTTL(ttl))).Register(ctx, web)).Instance()
	}
	first := register()
	must(c.UpdateInstance(ctx, "web", "1", conclave.SetStatus(conclave.InstanceDraining)))
	before := used()
	s.sleep(quiet) // without writes, the leader must advance the log clock
	s.crash(s.Nodes()...)
	s.sleep(ttl)
	s.start(s.Nodes()...)
	second := register()
	after := used()
	s.Require("L6", after >= before+quiet-2*time.Second, "a lease had used %v of its TTL %v before the restart, and %v after it", before, quiet, after)
	s.Require("T1", after < ttl, "a lease has used %v of its TTL, although the log clock was stopped", after)
	s.Require("L2", after < time.Since(renewed)-ttl+time.Second, "a lease has used %v of its TTL since its renewal", after)
	s.Equal("G10", "the instance in the next session", []any{second.Created, second.Status}, []any{first.Created, conclave.InstanceDraining})
}

// renewDuringStall sends a renewal in time, while earlier writes keep the disks busy beyond the deadline.
func (s *site) renewDuringStall() {
	const ttl = 3 * time.Second
	leader := must(s.Leader(s.ctx))
	c := s.at(leader, conclave.WithRequestTimeout(time.Minute))
	term := func() uint64 { return must(c.Status(s.ctx, leader.ClientURL())).Term }
	throttle := func(fsyncsPerSecond int) {
		for _, n := range s.Nodes() {
			s.OK(n.Disk().Throttle(fsyncsPerSecond))
		}
	}
	before, deadline := term(), time.Now().Add(ttl)
	lease := must(c.GrantLease(s.ctx, conclave.WithTTL(ttl)))
	s.sleep(time.Until(deadline) - 600*time.Millisecond)
	throttle(2)
	var writes sync.WaitGroup
	for time.Until(deadline) > 300*time.Millisecond {
		writes.Go(func() { _, _ = c.Put(s.ctx, "busy", "") }) // only to occupy the log
		s.sleep(10 * time.Millisecond)
	}
	_, err := c.RenewLease(s.ctx, lease)
	throttle(0)
	writes.Wait()
	s.OK(s.Healthy(s.ctx))
	s.Require("T6", err == nil || term() != before, "a renewal that reached the leader in time failed: %w", err)
}
