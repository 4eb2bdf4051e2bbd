package partition

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// groupMember is a member with its partitions, in their order.
type groupMember struct {
	storagev1.GroupMemberRecord
	leaseID int64
	has     []givenPartition
}

type givenPartition struct {
	number uint32
	token  int64
	// sinceMs is the time of the assignment, or 0.
	sinceMs int64
}

// surplus returns how many partitions a member has beyond its quota. Those partitions have its highest numbers.
func (m *groupMember) surplus() int64 { return max(0, int64(len(m.has))-m.GetQuota()) }

// ended reports whether a member was broken or its session has ended, so that it only keeps its partitions from others.
func (m *groupMember) ended(r core.Reader) bool {
	return m.GetBrokenUntilMs() != 0 || !core.LeaseAlive(r, m.leaseID)
}

// divide gives the free partitions to the members that have the least of their quota, and asks the members above
// their quota to yield the surplus. Nobody else's partitions change.
func (g *group) divide(tx core.Tx) {
	all, free := g.read(tx)
	members := slices.DeleteFunc(slices.Clone(all), func(m *groupMember) bool {
		return m.GetTicket() > g.GetSettled() || m.GetLeaving() || m.ended(tx)
	})
	assigned := 0
	if len(members) > 0 {
		assigned = g.assign(tx, members, free)
	}
	if assigned > 0 {
		g.emitOwners(tx)
	}
	if core.Since(tx, core.Format18) && len(all) > 0 {
		g.survey(tx, all, assigned)
	}
}

// assign is divide for the members that have a quota. It returns how many partitions it has given them.
func (g *group) assign(tx core.Tx, members []*groupMember, free []uint32) (assigned int) {
	type want struct {
		member int
		nth    int64 // of its quota
	}
	var wants []want
	quotas := quotasOf(int64(g.GetOf()), members)
	for i, quota := range quotas {
		for nth := int64(len(members[i].has)); nth < quota; nth++ {
			wants = append(wants, want{i, nth})
		}
	}
	slices.SortStableFunc(wants, func(a, b want) int { return cmp.Compare(a.nth*quotas[b.member], b.nth*quotas[a.member]) })
	gets := make([]int, len(members))
	assigned = min(len(wants), len(free))
	for _, w := range wants[:assigned] {
		gets[w.member]++
	}
	for i, m := range members {
		given := free[:gets[i]]
		free = free[gets[i]:]
		m.give(tx, g, quotas[i], given)
	}
	return assigned
}

// survey records the partitions on which nobody works, so that a list of groups need not read them. The members do
// not list those that were just assigned.
func (g *group) survey(tx core.Tx, members []*groupMember, assigned int) {
	unowned, surplus, askedMs := int64(g.GetOf())-int64(assigned), int64(0), int64(0)
	for _, m := range members {
		if m.ended(tx) {
			continue
		}
		if unowned -= int64(len(m.has)); m.surplus() > 0 {
			surplus, askedMs = surplus+m.surplus(), min(cmp.Or(askedMs, m.GetAskedMs()), m.GetAskedMs())
		}
	}
	if unowned == g.GetUnowned() && surplus == g.GetSurplus() && askedMs == g.GetAskedMs() {
		return
	}
	switch {
	case unowned == 0:
		g.UnownedMs = 0
	case g.GetUnowned() == 0:
		g.UnownedMs = tx.WallMS()
	}
	g.Unowned, g.Surplus, g.AskedMs = unowned, surplus, askedMs
	core.Save(tx, g.key(tx), &g.GroupRecord)
}

// give gives a member a quota and partitions, and notifies it if its share has changed.
func (m *groupMember) give(tx core.Tx, g *group, quota int64, partitions []uint32) {
	before, surplus := m.GetQuota(), m.surplus()
	m.Quota = quota
	changed := len(partitions) > 0 || m.surplus() != surplus
	if surplus == 0 && m.surplus() > 0 {
		m.AskedMs = tx.WallMS()
	}
	if changed {
		emitShare(tx, &queryv1.LostEvent{Name: g.name, LeaseId: m.leaseID, Token: m.GetChangedRevision(), Cause: core.CauseChanged})
		m.ChangedRevision, m.Spans = int64(tx.NextRevision()), nil
		if core.Since(tx, core.Format9) {
			m.Spans = spansOf(m.has, partitions)
		}
	}
	if changed || quota != before {
		core.Save(tx, g.memberKey(tx, m.leaseID), &m.GroupMemberRecord)
	}
	assigned := &storagev1.PartitionRecord{LeaseId: m.leaseID, Token: m.GetChangedRevision()}
	if core.Since(tx, core.Format18) {
		assigned.SinceMs = tx.WallMS()
	}
	for _, number := range partitions {
		core.Save(tx, partitionKey(tx, g.name, number), assigned)
	}
}

// rankOf returns the rank of a new member. It differs between groups, so that small ones spread over their members. It
// never changes, so a join or a leave does not reorder the others.
func rankOf(tx core.Tx, name string, leaseID int64) uint32 {
	if !core.Since(tx, core.Format18) {
		return 0
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint64([]byte(name), uint64(leaseID)))
	return binary.BigEndian.Uint32(sum[:]) | 1
}

// quotasOf divides n by the weights of members, with the largest remainder. Among equal remainders,
// the lowest rank wins, and then the member that joined first.
func quotasOf(n int64, members []*groupMember) []int64 {
	total, left := int64(0), n
	for _, m := range members {
		total += int64(m.GetWeight())
	}
	quotas, order := make([]int64, len(members)), make([]int, len(members))
	for i, m := range members {
		quotas[i], order[i] = n*int64(m.GetWeight())/total, i
		left -= quotas[i]
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(n*int64(members[b].GetWeight())%total, n*int64(members[a].GetWeight())%total),
			cmp.Compare(members[a].GetRank(), members[b].GetRank()))
	})
	for _, i := range order[:left] {
		quotas[i]++
	}
	return quotas
}

// read returns the members of a group, in the order in which they joined, and the partitions
// that belong to none of them.
func (g *group) read(r core.Reader) (members []*groupMember, free []uint32) {
	byLease := make(map[int64]*groupMember)
	prefix := keys.Name(keys.Prefix(r.Namespace(), keys.GroupMember), g.name)
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		m := &groupMember{leaseID: core.ColumnI64(key[len(prefix):])}
		core.Decode(key, value, &m.GroupMemberRecord)
		members, byLease[m.leaseID] = append(members, m), m
		return true
	})
	slices.SortFunc(members, func(a, b *groupMember) int { return cmp.Compare(a.GetTicket(), b.GetTicket()) })

	owned := make([]bool, g.GetOf())
	g.scanPartitions(r, 0, maxPartitions-1, func(number uint32, rec *storagev1.PartitionRecord) {
		if m := byLease[rec.GetLeaseId()]; m != nil && m.owns(rec) {
			m.has, owned[number] = append(m.has, givenPartition{number, rec.GetToken(), rec.GetSinceMs()}), true
		}
	})
	for number, is := range owned {
		if !is {
			free = append(free, uint32(number))
		}
	}
	return members, free
}

// readMember returns one member, nil if the session is none. It reads only the member's spans,
// unless an earlier format wrote its record.
func (g *group) readMember(r core.Reader, leaseID int64) *groupMember {
	m := &groupMember{leaseID: leaseID}
	if !core.Load(r, g.memberKey(r, leaseID), &m.GroupMemberRecord) || m.GetBrokenUntilMs() != 0 {
		return nil
	}
	spans := m.GetSpans()
	if len(spans) == 0 && m.GetChangedRevision() != m.GetTicket() {
		spans = []*storagev1.PartitionSpan{{Last: maxPartitions - 1}}
	}
	for _, span := range spans {
		g.scanPartitions(r, span.GetFirst(), span.GetLast(), func(number uint32, rec *storagev1.PartitionRecord) {
			if m.owns(rec) {
				m.has = append(m.has, givenPartition{number, rec.GetToken(), rec.GetSinceMs()})
			}
		})
	}
	return m
}

// owns reports whether a partition was assigned to this membership, and not to an earlier membership of
// its session.
func (m *groupMember) owns(rec *storagev1.PartitionRecord) bool {
	return rec.GetLeaseId() == m.leaseID && m.GetTicket() < rec.GetToken()
}

// scanPartitions visits the records of the partitions from first to last. visit must not keep them.
func (g *group) scanPartitions(r core.Reader, first, last uint32, visit func(uint32, *storagev1.PartitionRecord)) {
	var rec storagev1.PartitionRecord
	r.Scan(partitionKey(r, g.name, first), partitionKey(r, g.name, last+1), func(key, value []byte) bool {
		rec.LeaseId, rec.Token, rec.SinceMs = 0, 0, 0
		core.Decode(key, value, &rec)
		visit(binary.BigEndian.Uint32(key[len(key)-4:]), &rec)
		return true
	})
}

// spansOf returns the spans that cover the partitions of a member and its new ones.
func spansOf(has []givenPartition, added []uint32) (spans []*storagev1.PartitionSpan) {
	numbers := slices.Clone(added)
	for _, p := range has {
		numbers = append(numbers, p.number)
	}
	slices.Sort(numbers)
	for _, number := range numbers {
		if n := len(spans); n > 0 && spans[n-1].GetLast()+1 == number {
			spans[n-1].Last = number
			continue
		}
		spans = append(spans, &storagev1.PartitionSpan{First: number, Last: number})
	}
	return spans
}

// rangesOf returns partitions as ranges with one token each.
func rangesOf(partitions []givenPartition) (ranges []*logv1.PartitionRange) {
	for _, p := range partitions {
		if n := len(ranges); n > 0 && ranges[n-1].GetLast()+1 == p.number && ranges[n-1].GetToken() == p.token {
			ranges[n-1].Last = p.number
			continue
		}
		ranges = append(ranges, &logv1.PartitionRange{First: p.number, Last: p.number, Token: p.token})
	}
	return ranges
}
