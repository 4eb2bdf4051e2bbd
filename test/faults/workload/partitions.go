package workload

import (
	"cmp"
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	partitionClients = 12
	partitionWrites  = 120 // per second
	partitionWeights = 3   // the greatest weight of a member
	// partitionStay is how long a member stays in its group at most.
	partitionStay = 6 * time.Second
	// partitionSlow is how long a member takes at most to let go of its partitions.
	partitionSlow = 500 * time.Millisecond
	// partitionSloppy: one share in so many is written for after its session was left.
	partitionSloppy = 12
	// partitionOusts: one member in so many takes another one out before it comes.
	partitionOusts = 10
)

var partitionGroups = []string{"partitions/a", "partitions/b"}

// partitions: members of different weights come to groups, write under the guard of their
// partitions, let go of them at once or slowly, and go, or leave their sessions to themselves.
// Some take others out.
func partitions(l *Load) finish {
	for _, c := range l.hire(history.Partitions, mix{clients: partitionClients, rate: partitionWrites}) {
		s := &sharer{member: member{client: c}}
		l.clients.Go(func() {
			defer s.leave()
			for s.next() {
				s.stay(partitionGroups[s.rand.IntN(len(partitionGroups))])
			}
		})
	}
	return l.partitionsAtRest
}

// sharer is a client that is now and then a member of a group.
type sharer struct {
	member
	past *history.Record // the last share, of which others may have something by now
}

// stay is one membership, from its beginning to its end.
func (s *sharer) stay(group string) {
	if s.chance(partitionOusts) {
		s.oust(group)
	}
	if !s.join() {
		return
	}
	ctx, cancel := context.WithTimeout(s.load.stopping, s.between(partitionStay/30, partitionStay))
	defer cancel()
	lease, weight := int64(s.session.ID()), 1+s.rand.IntN(partitionWeights)
	member := s.session.Partitions(group, history.PartitionsOf, conclave.Weight(weight))
	var err error
	if s.chance(3) {
		err = cmp.Or(member.DoEach(ctx, s.workOnOne(group, weight)), ctx.Err())
	} else {
		err = member.Do(ctx, func(ctx context.Context, mine conclave.Partitions) error {
			s.work(ctx, s.share(group, mine, lease, weight))
			return nil
		})
	}
	r := s.begin(history.MembershipEnded)
	r.Key, r.Lease = group, lease
	if s.over(ctx, &r, err) {
		s.leave() // it may still be a member
	}
}

// workOnOne returns the function for one partition. It is slow to stop for some, and fails after a while for others.
func (s *sharer) workOnOne(group string, weight int) func(context.Context, conclave.Partition) error {
	session, slow, salt := s.session, s.between(0, partitionSlow), s.rand.IntN(4)
	return func(ctx context.Context, p conclave.Partition) error {
		r := s.share(group, conclave.Partitions{p}, int64(session.ID()), weight)
		if ctx.Err() != nil {
			return nil // it was lost before r began
		}
		ended := s.watchEnd(session)
		switch (p.Number + salt) % 4 {
		case 0:
			pause.For(ctx, partitionStay/4)
		case 1:
			<-ctx.Done()
			pause.For(session.Context(), slow)
		default:
			<-ctx.Done()
		}
		r.Return, r.Reason = ended()
		s.load.history.Add(r)
		return nil
	}
}

// share is the record of work on partitions that begins now.
func (c *client) share(group string, mine conclave.Partitions, lease int64, weight int) history.Record {
	r := c.begin(history.PartitionsWorked)
	r.Lease, r.Weight = lease, int64(weight)
	for _, p := range mine {
		r.Partitions = append(r.Partitions, history.Partition{Group: group, Number: int64(p.Number), Token: int64(p.Token)})
	}
	return r
}

// work writes for partitions until the member has to let go of some, or goes.
func (s *sharer) work(ctx context.Context, r history.Record) {
	if ctx.Err() != nil {
		return // they were lost before r began
	}
	session := s.session
	ended := s.watchEnd(session)
	if s.past != nil {
		s.write(s.past)
	}
	s.past = &r
	sloppy := s.chance(partitionSloppy)
	for ctx.Err() == nil && s.pace.wait(s.load.stopping, max(s.pause(), s.load.throttle.pause(s.rand.Float64()))) {
		s.write(&r)
		if sloppy && s.chance(4) {
			s.desert()
			break
		}
	}
	if s.session != nil && s.chance(2) {
		pause.For(session.Context(), s.between(0, partitionSlow))
		s.write(&r)
	}
	r.Return, r.Reason = ended()
	s.load.history.Add(r)
	for range 20 {
		if s.session != nil || !s.rest(session.TTL()/10) || s.write(&r) == "GUARD_FAILED" {
			return
		}
	}
}

// watchEnd returns a function that tells until when a session lasted, and why it ended: now and ""
// if it has not.
func (c *client) watchEnd(session *conclave.Session) func() (time.Duration, string) {
	end := make(chan time.Duration, 1)
	stop := context.AfterFunc(session.Context(), func() { end <- c.load.history.Now() })
	return func() (time.Duration, string) {
		if stop() {
			return c.load.history.Now(), ""
		}
		return <-end, whyLost(session.Context())
	}
}

// write writes under the guard of one of the partitions of a share, and returns why it was refused.
func (s *sharer) write(share *history.Record) string {
	p := share.Partitions[s.rand.IntN(len(share.Partitions))]
	r := s.begin(history.GuardedWrite)
	r.Lease, r.Partitions, r.Then = share.Lease, []history.Partition{p}, s.guardedOps(p.Group, p.Token)
	ctx, cancel := s.deadline()
	defer cancel()
	res, err := s.sdk.Txn().
		If(conclave.PartitionGuard(p.Group, int(p.Number), conclave.Token(p.Token))).
		Then(opsOf(r.Then)...).
		Commit(ctx)
	if err == nil {
		answer(&r, res)
	}
	s.changed(&r, err)
	return r.Reason
}

// oust takes somebody out of a group.
func (s *sharer) oust(group string) {
	admin, err := s.as(administrator)
	if err != nil {
		return // pool.open has dialed the same endpoints
	}
	ctx, cancel := s.deadline()
	defer cancel()
	info, err := s.sdk.Group(group).Info(ctx)
	s.count(err)
	if err != nil || len(info.Members) == 0 {
		return
	}
	victim := info.Members[s.rand.IntN(len(info.Members))].Lease
	r := s.begin(history.MembershipBroken)
	r.Key, r.Lease = group, int64(victim)
	s.changed(&r, admin.Group(group).BreakNow(ctx, victim, "somebody else has its turn", "the load"))
}
