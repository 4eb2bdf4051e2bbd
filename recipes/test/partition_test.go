package test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/model"
)

const walkPartitions = 23

// crew is a group whose members come, go, die and yield at random.
type crew struct {
	*testing.T
	rand   *rand.Rand
	state  *model.State
	clock  int64
	owners [walkPartitions]ownership
	// announced is set if observers were notified since the last check.
	announced bool
}

// ownership says whose a partition is, and the greatest token that it has had.
type ownership struct{ lease, token int64 }

func (c *crew) apply(cmd *logv1.Command) bool {
	cmd.NamespaceId = 1
	result, events := c.state.Apply(cmd, core.Clock(c.clock), c.clock)
	c.announced = c.announced || slices.ContainsFunc(events, func(e *queryv1.Event) bool { return e.GetGroup().GetName() == "g" })
	return result.GetRefusal() == nil
}

func (c *crew) members() []*queryv1.GroupMember {
	answer := c.state.Ask(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_GetGroup{GetGroup: &queryv1.GetGroup{Name: "g"}}})
	return answer.GetGetGroup().GetGroup().GetMembers()
}

func (c *crew) yield(m *queryv1.GroupMember) {
	if !c.apply(&logv1.Command{Body: &logv1.Command_YieldPartitions{YieldPartitions: &logv1.YieldPartitions{
		Name: "g", LeaseId: m.GetLeaseId(), Partitions: m.GetSurplus()}}}) {
		c.Fatalf("session %d cannot yield %v", m.GetLeaseId(), m.GetSurplus())
	}
	c.check(func(lease int64, partition uint32) bool {
		for _, p := range m.GetSurplus() {
			if lease == m.GetLeaseId() && partition >= p.GetFirst() && partition <= p.GetLast() {
				return true
			}
		}
		return false
	})
}

// check fails if a partition has changed hands that its owner has not let go of, or if its new
// token is not above the old one.
func (c *crew) check(released func(lease int64, partition uint32) bool) {
	c.Helper()
	now := [walkPartitions]ownership{}
	for _, m := range c.members() {
		for _, p := range append(m.GetPartitions(), m.GetSurplus()...) {
			for i := p.GetFirst(); i <= p.GetLast(); i++ {
				if now[i].lease != 0 {
					c.Fatalf("partition %d belongs to sessions %d and %d", i, now[i].lease, m.GetLeaseId())
				}
				now[i] = ownership{m.GetLeaseId(), p.GetToken()}
			}
		}
	}
	for i, is := range now {
		was := c.owners[i]
		if is == was {
			continue
		}
		if is.lease != was.lease && !c.announced {
			c.Fatalf("no event reports that partition %d went from session %d to %d", i, was.lease, is.lease)
		}
		if was.lease != 0 && !released(was.lease, uint32(i)) {
			c.Fatalf("partition %d went from session %d to %d", i, was.lease, is.lease)
		}
		if is.lease != 0 && is.token <= was.token {
			c.Fatalf("partition %d had token %d and has %d", i, was.token, is.token)
		}
		c.owners[i] = ownership{is.lease, max(is.token, was.token)}
	}
	c.announced = false
}

// Guarantees V1 to V5: whatever happens, a partition changes hands only when its owner lets go,
// with a greater token, and once all have yielded, everybody has the quota.
func TestPartitionsStayWithTheirOwners(t *testing.T) {
	testtier.Slow(t)
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := &crew{T: t, rand: rand.New(rand.NewPCG(seed, 1)), state: model.New()}
			for range 1000 {
				c.step()
			}
			c.settle()
		})
	}
}

func (c *crew) step() {
	lease := 1 + c.rand.Int64N(7)
	gone := func(was int64, _ uint32) bool { return was == lease }
	switch c.rand.IntN(8) {
	case 0, 1, 2:
		c.apply(&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: lease, TtlMs: 3000}}})
		c.apply(&logv1.Command{Body: &logv1.Command_JoinGroup{JoinGroup: &logv1.JoinGroup{
			Name: "g", Of: walkPartitions, Weight: 1 + c.rand.Uint32N(3), LeaseId: lease}}})
		c.check(func(int64, uint32) bool { return false })
	case 3:
		c.apply(&logv1.Command{Body: &logv1.Command_LeaveGroup{LeaveGroup: &logv1.LeaveGroup{Name: "g", LeaseId: lease}}})
		c.check(gone)
	case 4:
		c.apply(&logv1.Command{Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: lease}}})
		c.check(gone)
	case 5:
		c.clock += c.rand.Int64N(900)
		dead := map[int64]bool{}
		c.apply(&logv1.Command{Body: &logv1.Command_ExpireTimers{ExpireTimers: &logv1.ExpireTimers{}}})
		for lease := range int64(8) {
			answer := c.state.Ask(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_GetLease{GetLease: &queryv1.GetLease{LeaseId: lease}}})
			dead[lease] = answer.GetRefusal() != nil
		}
		c.check(func(was int64, _ uint32) bool { return dead[was] })
	default:
		for _, m := range c.members() {
			if m.GetLeaseId() == lease && len(m.GetSurplus()) > 0 {
				c.yield(m)
			}
		}
	}
}

// settle lets all members get what they should have, and checks that it is fair.
func (c *crew) settle() {
	for lease := range int64(7) {
		c.apply(&logv1.Command{Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: lease + 1}}})
	}
	c.clock += 1000
	c.apply(&logv1.Command{Body: &logv1.Command_ExpireTimers{ExpireTimers: &logv1.ExpireTimers{}}})
	for _, m := range c.members() {
		if len(m.GetSurplus()) > 0 {
			c.apply(&logv1.Command{Body: &logv1.Command_YieldPartitions{YieldPartitions: &logv1.YieldPartitions{
				Name: "g", LeaseId: m.GetLeaseId(), Partitions: m.GetSurplus()}}})
		}
	}
	weights, all := int64(0), int64(0)
	for _, m := range c.members() {
		weights += int64(m.GetWeight())
	}
	for _, m := range c.members() {
		has, share := int64(0), walkPartitions*int64(m.GetWeight())
		for _, p := range m.GetPartitions() {
			has += int64(p.GetLast()-p.GetFirst()) + 1
		}
		if all += has; len(m.GetSurplus()) > 0 || has != m.GetQuota() || has < share/weights || has > share/weights+1 {
			c.Errorf("session %d has %d of %d partitions with weight %d of %d: %v", m.GetLeaseId(), has, walkPartitions, m.GetWeight(), weights, m)
		}
	}
	if weights > 0 && all != walkPartitions {
		c.Errorf("the members have %d of %d partitions", all, walkPartitions)
	}
}

// Guarantees V1 and V3: every member gets its part of many small groups, and only the member that joins or leaves gains
// or loses partitions.
func TestSmallGroupsSpread(t *testing.T) {
	const groups, members = 150, 3
	for of := range uint32(5) {
		var total [members + 1]int64
		for n := range groups {
			c, name := &crew{T: t, state: model.New()}, fmt.Sprint("tenant-", n)
			var quotas [members + 1]int64
			change := func(cmd *logv1.Command, joins bool, lease int64) {
				c.apply(cmd)
				c.clock += 1000
				c.apply(&logv1.Command{Body: &logv1.Command_ExpireTimers{ExpireTimers: &logv1.ExpireTimers{}}})
				answer := c.state.Ask(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_GetGroup{GetGroup: &queryv1.GetGroup{Name: name}}})
				for _, m := range answer.GetGetGroup().GetGroup().GetMembers() {
					if was := quotas[m.GetLeaseId()]; m.GetLeaseId() != lease && m.GetQuota() != was && joins == (m.GetQuota() > was) {
						t.Fatalf("%v changes the quota of session %d from %d to %d", cmd, m.GetLeaseId(), was, m.GetQuota())
					}
					quotas[m.GetLeaseId()] = m.GetQuota()
				}
			}
			for lease := int64(1); lease <= members; lease++ {
				c.apply(&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: lease, TtlMs: 60_000}}})
				change(&logv1.Command{Body: &logv1.Command_JoinGroup{JoinGroup: &logv1.JoinGroup{Name: name, Of: of + 1, Weight: 1, LeaseId: lease}}}, true, lease)
			}
			for lease, quota := range quotas {
				total[lease] += quota
			}
			change(&logv1.Command{Body: &logv1.Command_LeaveGroup{LeaveGroup: &logv1.LeaveGroup{Name: name, LeaseId: 1}}}, false, 1)
		}
		if fair := int64(of+1) * groups / members; slices.Min(total[1:]) < fair-groups/8 || slices.Max(total[1:]) > fair+groups/8 {
			t.Errorf("the members have %v partitions of %d groups of %d", total[1:], groups, of+1)
		}
	}
}
