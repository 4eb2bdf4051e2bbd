package test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/partition"
)

// share asks for the share of a member, or for all shares if lease is 0.
func (s *tally) share(lease int) []*queryv1.GroupMember {
	result, _ := partition.GetGroup(s.begin(), &queryv1.GetGroup{Name: "g", LeaseId: int64(lease)})
	return result.GetGroup().GetMembers()
}

// yieldSurplus does what a member does when its share has changed.
func (s *tally) yieldSurplus(lease int) {
	s.Helper()
	for _, m := range s.share(lease) {
		ranges := ""
		for _, p := range m.GetSurplus() {
			ranges += fmt.Sprintf(" partitions='first:%d last:%d token:%d'", p.GetFirst(), p.GetLast(), p.GetToken())
		}
		if ranges != "" {
			s.must("yield-partitions name=g lease=%d%s", lease, ranges)
		}
	}
}

// checkBalance fails unless every member has exactly its quota, and all partitions have an owner.
func (s *tally) checkBalance(of int) {
	s.Helper()
	total := s.total
	for _, m := range s.share(0) {
		has := 0
		for _, p := range m.GetPartitions() {
			has += int(p.GetLast()-p.GetFirst()) + 1
		}
		if of -= has; has != int(m.GetQuota()) || len(m.GetSurplus()) > 0 {
			s.Fatalf("a member has %d partitions: %v", has, m)
		}
	}
	if s.total = total; of != 0 {
		s.Fatalf("%d partitions have no owner", of)
	}
}

// Guarantee V4: the second half of the members joins and leaves again, one per millisecond.
func TestRebalanceIsLinear(t *testing.T) {
	costs := func(members int) (join, leave int) {
		s, half, of := newTally(t), members/2, 4*members
		s.sessions(1, members, "1h")
		enter := func(first, last int) {
			for id := first; id <= last; id++ {
				s.must("join-group name=g of=%d weight=1 lease=%d", of, id)
				s.share(id)
			}
			s.expire(1000)
		}
		enter(1, half)
		s.total = 0
		enter(half+1, members)
		for id := 1; id <= members; id++ {
			s.yieldSurplus(id)
			s.expire(1)
		}
		s.expire(100)
		s.checkBalance(of)
		join, s.total = s.total, 0
		for id := half + 1; id <= members; id++ {
			s.must("leave-group name=g lease=%d", id)
			s.expire(1)
		}
		s.expire(100)
		s.checkBalance(of)
		return join, s.total
	}
	join, leave := costs(100)
	join10, leave10 := costs(1000)
	atMost(t, "joining", 12, join, join10)
	atMost(t, "leaving", 12, leave, leave10)
}

// Guarantees V2, V4 and V5 for a group that is at times large, under both formats. A member's own
// query agrees with that for the whole group.
func TestLargeGroupAcrossFormats(t *testing.T) {
	testtier.Slow(t)
	const sessions, of = 50, 97
	for seed := range uint64(4) {
		s, random := newTally(t), rand.New(rand.NewPCG(seed, 4))
		var owners [of]ownership
		var released [of]bool
		for range 1200 {
			s.state.Format = []uint32{0, 9, 9, 9}[random.IntN(4)]
			lease, action := 1+random.IntN(sessions), random.IntN(12)
			for _, m := range s.share(lease) {
				gone := m.GetSurplus()
				if action < 2 {
					gone = append(gone, m.GetPartitions()...)
				} else if action > 4 {
					break
				}
				for _, p := range gone {
					for i := p.GetFirst(); i <= p.GetLast(); i++ {
						released[i] = true
					}
				}
			}
			switch action {
			case 0:
				s.try("leave-group name=g lease=%d", lease)
			case 1:
				s.try("revoke-lease id=%d", lease)
			case 2, 3, 4:
				s.yieldSurplus(lease)
			case 5, 6:
				s.expire([]core.Clock{1, 2, 500}[random.IntN(3)])
			default:
				s.try("grant-lease id=%d ttl=1h", lease)
				s.try("join-group name=g of=%d weight=%d lease=%d", of, 1+random.IntN(3), lease)
			}
			for _, m := range s.share(0) {
				if own := s.share(int(m.GetLeaseId())); len(own) != 1 || !proto.Equal(own[0], m) {
					t.Fatalf("seed %d: a member sees %v, the group has %v", seed, own, m)
				}
				for _, p := range append(m.GetPartitions(), m.GetSurplus()...) {
					for i := p.GetFirst(); i <= p.GetLast(); i++ {
						was, is := owners[i], ownership{m.GetLeaseId(), p.GetToken()}
						if is != was && (is.token <= was.token || was.lease != 0 && !released[i]) {
							t.Fatalf("seed %d: partition %d went from %v to %v", seed, i, was, is)
						}
						owners[i], released[i] = is, false
					}
				}
			}
		}
		s.state.Format = 9
		s.expire(1000)
		for lease := range sessions {
			s.yieldSurplus(lease + 1)
		}
		s.expire(100)
		s.checkBalance(of)
	}
}
