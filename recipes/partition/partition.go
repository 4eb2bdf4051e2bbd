package partition

import (
	"cmp"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

const (
	maxPartitions   = 4096
	maxGroupMembers = 1000
	maxWeight       = 1000

	// settleTime is how long after the first of several members the partitions are divided
	// anew: programs that start together must not move them once for each.
	settleTime core.Clock = 1000

	// A group with more than smallGroup members reassigns free partitions after a delay of one
	// millisecond per membersPerMS members. One pass over the group then serves many yields and
	// leaves, and the share of time spent on these passes does not grow with its size.
	smallGroup   = 32
	membersPerMS = 10
)

// JoinGroup makes a session a member of a group.
func JoinGroup(tx core.Tx, cmd *logv1.JoinGroup) (*logv1.JoinGroupResult, *logv1.Refusal) {
	name, leaseID, of, weight := cmd.GetName(), cmd.GetLeaseId(), cmd.GetOf(), cmd.GetWeight()
	if refusal := core.CheckSession(tx, leaseID); refusal != nil {
		return nil, refusal
	}
	if of < 1 || of > maxPartitions || weight < 1 || weight > maxWeight {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "%d partitions and a weight of %d are not between 1 and %d and 1 and %d", of, weight, maxPartitions, maxWeight)
	}
	g := loadGroup(tx, name)
	if g.broken(tx, leaseID) { // a session has one membership, so the broken member has stopped
		g.dismiss(tx, leaseID)
		g = loadGroup(tx, name)
	}
	if g.GetMembers() > 0 && g.GetOf() != of {
		return nil, g.differs(of)
	}
	if m := g.member(tx, leaseID); m != nil {
		return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_ALREADY_HELD, Detail: "this session is a member already", Token: m.GetTicket()}
	}
	if g.GetMembers() == maxGroupMembers {
		return nil, core.Refuse(logv1.Reason_REASON_TOO_MANY, "a group has at most %d members", maxGroupMembers)
	}
	ticket := int64(tx.NextRevision())
	core.Save(tx, g.memberKey(tx, leaseID), &storagev1.GroupMemberRecord{
		Ticket: ticket, ChangedRevision: ticket, Weight: weight, Card: core.HolderCard(tx, leaseID, cmd.GetCard()),
		Value: cmd.GetValue(), Rank: rankOf(tx, name, leaseID),
	})
	if core.Since(tx, core.Format18) {
		if g.Generation = cmp.Or(g.GetGeneration(), ticket); g.GetMembers() == 0 {
			g.Unowned, g.UnownedMs = int64(of), tx.WallMS()
		}
	}
	core.Own(tx, leaseID, ownedMember, core.NameColumn(name))
	g.Of, g.Members = of, g.GetMembers()+1
	if g.GetSettleMs() == 0 {
		g.SettleMs = int64(tx.Clock() + settleTime)
		core.SetTimer(tx, core.Clock(g.GetSettleMs()), timerSettle, core.NameColumn(name))
	}
	core.Save(tx, g.key(tx), &g.GroupRecord)
	return &logv1.JoinGroupResult{}, nil
}

// differs rejects another number of partitions.
func (g *group) differs(of uint32) *logv1.Refusal {
	refusal := core.Refuse(logv1.Reason_REASON_PARTITIONS_DIFFER, "the members divide %d partitions, not %d", g.GetOf(), of)
	refusal.Value = int64(g.GetOf())
	return refusal
}

// LeaveGroup ends a membership, and reassigns its partitions.
func LeaveGroup(tx core.Tx, cmd *logv1.LeaveGroup) (*logv1.LeaveGroupResult, *logv1.Refusal) {
	g, refusal := groupOf(tx, cmd.GetName(), cmd.GetLeaseId())
	if refusal != nil {
		if g = loadGroup(tx, cmd.GetName()); g.broken(tx, cmd.GetLeaseId()) && core.CheckHolder(tx, cmd.GetLeaseId()) == nil {
			g.dismiss(tx, cmd.GetLeaseId())
			return &logv1.LeaveGroupResult{Refusal: refusal}, nil
		}
		return nil, refusal
	}
	g.emitEnds(tx, cmd.GetLeaseId(), &queryv1.LostEvent{Cause: "left"})
	g.dismiss(tx, cmd.GetLeaseId())
	return &logv1.LeaveGroupResult{}, nil
}

// YieldPartitions gives up partitions, and reassigns them. Their tokens
// show that the command is not late: the member could have lost them and got them again.
func YieldPartitions(tx core.Tx, cmd *logv1.YieldPartitions) (*logv1.YieldPartitionsResult, *logv1.Refusal) {
	g, refusal := groupOf(tx, cmd.GetName(), cmd.GetLeaseId())
	if refusal != nil {
		return nil, refusal
	}
	var yielded []givenPartition
	for _, p := range cmd.GetPartitions() {
		for i := int64(p.GetFirst()); i <= int64(p.GetLast()); i++ {
			var rec storagev1.PartitionRecord
			key := partitionKey(tx, g.name, uint32(i))
			if !core.Load(tx, key, &rec) || rec.GetLeaseId() != cmd.GetLeaseId() || rec.GetToken() != p.GetToken() {
				return nil, core.Refuse(logv1.Reason_REASON_STALE_TOKEN, "the session does not have partition %d with token %d", i, p.GetToken())
			}
			tx.Delete(key)
			yielded = append(yielded, givenPartition{uint32(i), rec.GetToken(), rec.GetSinceMs()})
		}
	}
	if m := g.member(tx, cmd.GetLeaseId()); cmd.GetLeaving() && !m.GetLeaving() {
		m.Leaving, m.Quota, m.AskedMs = true, 0, tx.WallMS()
		core.Save(tx, g.memberKey(tx, cmd.GetLeaseId()), m)
	}
	g.emitOwners(tx)
	g.assignments(cmd.GetLeaseId(), g.record(tx, cmd.GetLeaseId()).GetCard(), yielded, func(record *logv1.HistoryRecord) { core.EmitEnd(tx, record, "yielded") })
	g.reassign(tx)
	return &logv1.YieldPartitionsResult{}, nil
}

// BreakMembership ends a membership on behalf of an administrator. Its partitions are reassigned when the
// member leaves, or after one TTL of its session (promise R6).
func BreakMembership(tx core.Tx, cmd *logv1.BreakMembership) (*logv1.BreakMembershipResult, *logv1.Refusal) {
	g := loadGroup(tx, cmd.GetName())
	if g.broken(tx, cmd.GetLeaseId()) {
		if !cmd.GetNow() {
			return nil, core.Refuse(logv1.Reason_REASON_NOT_HELD, "the membership was broken already, and the group waits for that member to stop; --now ends that wait")
		}
		g.dismiss(tx, cmd.GetLeaseId())
		return &logv1.BreakMembershipResult{}, nil
	}
	m := g.member(tx, cmd.GetLeaseId())
	if m == nil {
		return nil, noMember(cmd.GetLeaseId())
	}
	emitShare(tx, &queryv1.LostEvent{
		Name: g.name, LeaseId: cmd.GetLeaseId(), Token: m.GetChangedRevision(), Cause: "broken", Reason: cmd.GetReason(), Actor: cmd.GetActor(),
	})
	g.emitEnds(tx, cmd.GetLeaseId(), &queryv1.LostEvent{Cause: "broken", Reason: cmd.GetReason(), Actor: cmd.GetActor(), User: tx.Caller().Name})
	if !core.AwaitsRelease(tx, cmd.GetLeaseId(), cmd.GetNow()) {
		g.dismiss(tx, cmd.GetLeaseId())
		return &logv1.BreakMembershipResult{}, nil
	}
	tx.NextRevision()
	m.BrokenUntilMs = int64(core.Later(tx, core.StopTime(tx, cmd.GetLeaseId())))
	core.SetTimer(tx, core.Clock(m.BrokenUntilMs), timerBrokenMember, g.timerColumns(cmd.GetLeaseId()))
	core.Save(tx, g.memberKey(tx, cmd.GetLeaseId()), m)
	g.emitOwners(tx)
	if core.Since(tx, core.Format18) { // the division counts its partitions as unowned
		core.SetTimer(tx, tx.Clock(), timerSettle, core.NameColumn(g.name))
	}
	return &logv1.BreakMembershipResult{}, nil
}

// loseMembership ends the membership of a session that ends. A timer gives its partitions to
// others, because many sessions may end in one command.
func loseMembership(tx core.Tx, p core.OwnedItem, end core.SessionEnd) {
	g := loadGroup(tx, p.Name)
	if m := g.member(tx, end.LeaseID); m != nil && core.Since(tx, core.Format18) {
		emitShare(tx, &queryv1.LostEvent{Name: g.name, LeaseId: end.LeaseID, Token: m.GetChangedRevision(), Cause: end.Cause, Reason: end.Reason()})
	}
	g.emitEnds(tx, end.LeaseID, &queryv1.LostEvent{Cause: end.Cause, Reason: end.Reason()})
	g.remove(tx, end.LeaseID)
	if !g.postpone(tx) {
		core.SetTimer(tx, tx.Clock(), timerSettle, core.NameColumn(p.Name))
	}
}

// settleGroup divides the partitions of a group whose members have changed.
func settleGroup(tx core.Tx, name string) {
	g := loadGroup(tx, name)
	if g.GetSettleMs() != 0 && core.Clock(g.GetSettleMs()) <= tx.Clock() {
		g.SettleMs, g.Settled = 0, int64(tx.Revision())
		core.Save(tx, g.key(tx), &g.GroupRecord)
	}
	if g.GetDivideMs() != 0 && core.Clock(g.GetDivideMs()) <= tx.Clock() {
		g.DivideMs = 0
		core.Save(tx, g.key(tx), &g.GroupRecord)
	}
	g.divide(tx)
}

// partitionTokenIs reports whether a partition belongs to a member with a token. It implements
// the guard of transactions (promise R3).
func partitionTokenIs(r core.Reader, name string, partition uint32, token int64) bool {
	var rec storagev1.PartitionRecord
	if !core.Load(r, partitionKey(r, name, partition), &rec) || rec.GetToken() != token {
		return false
	}
	m := loadGroup(r, name).member(r, rec.GetLeaseId())
	return m != nil && m.GetTicket() < token && !core.SessionEnding(r, rec.GetLeaseId())
}

// group is the group of a name. A group without members has no record.
type group struct {
	storagev1.GroupRecord
	name string
}

func (g *group) key(r core.Reader) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Group), g.name)
}

func partitionKey(r core.Reader, name string, partition uint32) []byte {
	return keys.U32(keys.Name(keys.Prefix(r.Namespace(), keys.Partition), name), partition)
}

func (g *group) memberKey(r core.Reader, leaseID int64) []byte {
	return keys.I64(keys.Name(keys.Prefix(r.Namespace(), keys.GroupMember), g.name), leaseID)
}

func loadGroup(r core.Reader, name string) *group {
	g := &group{name: name}
	core.Load(r, g.key(r), &g.GroupRecord)
	return g
}

// record returns the record of a membership, which is empty if there is none.
func (g *group) record(r core.Reader, leaseID int64) *storagev1.GroupMemberRecord {
	m := &storagev1.GroupMemberRecord{}
	core.Load(r, g.memberKey(r, leaseID), m)
	return m
}

// member returns the record of a member, nil if the session is none.
func (g *group) member(r core.Reader, leaseID int64) *storagev1.GroupMemberRecord {
	if m := g.record(r, leaseID); m.GetTicket() != 0 && m.GetBrokenUntilMs() == 0 {
		return m
	}
	return nil
}

// broken reports whether a session's membership was broken, and still keeps its partitions from others.
func (g *group) broken(r core.Reader, leaseID int64) bool {
	return g.record(r, leaseID).GetBrokenUntilMs() != 0
}

func (g *group) timerColumns(leaseID int64) []byte { return keys.I64(core.NameColumn(g.name), leaseID) }

// groupOf returns a group to the owner of a member.
func groupOf(r core.Reader, name string, leaseID int64) (*group, *logv1.Refusal) {
	if core.SessionEnding(r, leaseID) {
		return nil, noMember(leaseID)
	}
	if refusal := core.CheckHolder(r, leaseID); refusal != nil {
		return nil, refusal
	}
	g := loadGroup(r, name)
	if g.member(r, leaseID) == nil {
		return nil, noMember(leaseID)
	}
	return g, nil
}

func noMember(leaseID int64) *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_NOT_HELD, "session %d is no member of the group", leaseID)
}

// dismiss ends a membership while its session lives on.
func (g *group) dismiss(tx core.Tx, leaseID int64) {
	core.Disown(tx, leaseID, ownedMember, core.NameColumn(g.name))
	g.remove(tx, leaseID)
	g.reassign(tx)
}

// reassign divides the partitions in this commit, or soon if the group is large.
func (g *group) reassign(tx core.Tx) {
	if !g.postpone(tx) {
		g.divide(tx)
	}
}

// postpone reports whether a group is large, and then makes sure that a timer divides it.
func (g *group) postpone(tx core.Tx) bool {
	if !core.Since(tx, core.Format9) || g.GetMembers() <= smallGroup {
		return false
	}
	if g.GetDivideMs() == 0 {
		g.DivideMs = int64(core.Later(tx, g.GetMembers()/membersPerMS))
		core.SetTimer(tx, core.Clock(g.GetDivideMs()), timerSettle, core.NameColumn(g.name))
		core.Save(tx, g.key(tx), &g.GroupRecord)
	}
	return true
}

// remove takes a member off the record, and with the last member the whole group. The partitions
// of the others stay as they are until divide.
func (g *group) remove(tx core.Tx, leaseID int64) {
	if until := g.record(tx, leaseID).GetBrokenUntilMs(); until != 0 {
		core.ClearTimer(tx, core.Clock(until), timerBrokenMember, g.timerColumns(leaseID))
	}
	tx.Delete(g.memberKey(tx, leaseID))
	g.emitOwners(tx)
	if g.Members--; g.GetMembers() > 0 {
		core.Save(tx, g.key(tx), &g.GroupRecord)
		return
	}
	tx.Delete(g.key(tx))
	for i := range g.GetOf() {
		tx.Delete(partitionKey(tx, g.name, i))
	}
}

// emitShare notifies a member that its share has changed or ended.
func emitShare(tx core.Tx, lost *queryv1.LostEvent) {
	lost.Kind = queryv1.LostEvent_KIND_PARTITIONS
	core.EmitLost(tx, lost)
}

// emitOwners notifies the observers of a group, who read it again.
func (g *group) emitOwners(tx core.Tx) {
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Group{Group: &queryv1.GroupEvent{Name: g.name}}})
}
