package recipes

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

const (
	maxPartitions   = 4096
	maxGroupMembers = 1000
	maxWeight       = 1000

	// settleTime is how long after the first of several members the partitions are divided
	// anew: programs that start together must not move them once for each.
	settleTime Clock = 1000

	// A group with more than smallGroup members reassigns free partitions after a delay of one
	// millisecond per membersPerMS members. One pass over the group then serves many yields and
	// leaves, and the share of time spent on these passes does not grow with its size.
	smallGroup   = 32
	membersPerMS = 10
)

// JoinGroup makes a session a member of a group.
func JoinGroup(tx Tx, cmd *logv1.JoinGroup) (*logv1.JoinGroupResult, *logv1.Refusal) {
	name, leaseID, of, weight := cmd.GetName(), cmd.GetLeaseId(), cmd.GetOf(), cmd.GetWeight()
	if refusal := checkSession(tx, leaseID); refusal != nil {
		return nil, refusal
	}
	if of < 1 || of > maxPartitions || weight < 1 || weight > maxWeight {
		return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "%d partitions and a weight of %d are not between 1 and %d and 1 and %d", of, weight, maxPartitions, maxWeight)
	}
	g := loadGroup(tx, name)
	if g.broken(tx, leaseID) { // a session has one membership, so the broken one has stopped
		g.dismiss(tx, leaseID)
		g = loadGroup(tx, name)
	}
	if g.GetMembers() > 0 && g.GetOf() != of {
		refusal := refuse(logv1.Reason_REASON_PARTITIONS_DIFFER, "the members divide %d partitions, not %d", g.GetOf(), of)
		refusal.Value = int64(g.GetOf())
		return nil, refusal
	}
	if m := g.member(tx, leaseID); m != nil {
		return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_ALREADY_HELD, Detail: "this session is a member already", Token: m.GetTicket()}
	}
	if g.GetMembers() == maxGroupMembers {
		return nil, refuse(logv1.Reason_REASON_TOO_MANY, "a group has at most %d members", maxGroupMembers)
	}
	ticket := int64(tx.NextRevision())
	save(tx, g.memberKey(tx, leaseID), &storagev1.GroupMemberRecord{
		Ticket: ticket, ChangedRevision: ticket, Weight: weight, Card: sessionCard(tx, leaseID, cmd.GetCard()),
	})
	own(tx, leaseID, ownedMember, nameColumn(name))
	g.Of, g.Members = of, g.GetMembers()+1
	if g.GetSettleMs() == 0 {
		g.SettleMs = int64(tx.Clock() + settleTime)
		setTimer(tx, Clock(g.GetSettleMs()), timerSettle, nameColumn(name))
	}
	save(tx, g.key(tx), &g.GroupRecord)
	return &logv1.JoinGroupResult{}, nil
}

// LeaveGroup ends a membership, and reassigns its partitions.
func LeaveGroup(tx Tx, cmd *logv1.LeaveGroup) (*logv1.LeaveGroupResult, *logv1.Refusal) {
	g, refusal := groupOf(tx, cmd.GetName(), cmd.GetLeaseId())
	if refusal != nil {
		if g = loadGroup(tx, cmd.GetName()); g.broken(tx, cmd.GetLeaseId()) && checkHolder(tx, cmd.GetLeaseId()) == nil {
			g.dismiss(tx, cmd.GetLeaseId())
			return &logv1.LeaveGroupResult{Refusal: refusal}, nil
		}
		return nil, refusal
	}
	g.dismiss(tx, cmd.GetLeaseId())
	return &logv1.LeaveGroupResult{}, nil
}

// YieldPartitions lets go of partitions, and reassigns them. Their tokens
// show that it does not come late: the member could have lost them and got them again.
func YieldPartitions(tx Tx, cmd *logv1.YieldPartitions) (*logv1.YieldPartitionsResult, *logv1.Refusal) {
	g, refusal := groupOf(tx, cmd.GetName(), cmd.GetLeaseId())
	if refusal != nil {
		return nil, refusal
	}
	for _, p := range cmd.GetPartitions() {
		for i := int64(p.GetFirst()); i <= int64(p.GetLast()); i++ {
			var rec storagev1.PartitionRecord
			key := partitionKey(tx, g.name, uint32(i))
			if !load(tx, key, &rec) || rec.GetLeaseId() != cmd.GetLeaseId() || rec.GetToken() != p.GetToken() {
				return nil, refuse(logv1.Reason_REASON_STALE_TOKEN, "the session does not have partition %d with token %d", i, p.GetToken())
			}
			tx.Delete(key)
		}
	}
	g.reassign(tx)
	return &logv1.YieldPartitionsResult{}, nil
}

// BreakMembership ends a membership on behalf of an administrator. Its partitions are reassigned when the
// member leaves, or after one TTL of its session (promise R6).
func BreakMembership(tx Tx, cmd *logv1.BreakMembership) (*logv1.BreakMembershipResult, *logv1.Refusal) {
	g := loadGroup(tx, cmd.GetName())
	if g.broken(tx, cmd.GetLeaseId()) {
		if !cmd.GetNow() {
			return nil, refuse(logv1.Reason_REASON_NOT_HELD, "the membership was broken already, and the group waits for that member to stop; --now ends that wait")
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
	if !awaitsRelease(tx, cmd.GetLeaseId(), cmd.GetNow()) {
		g.dismiss(tx, cmd.GetLeaseId())
		return &logv1.BreakMembershipResult{}, nil
	}
	tx.NextRevision()
	m.BrokenUntilMs = int64(later(tx, stopTime(tx, cmd.GetLeaseId())))
	setTimer(tx, Clock(m.BrokenUntilMs), timerBrokenMember, g.timerColumns(cmd.GetLeaseId()))
	save(tx, g.memberKey(tx, cmd.GetLeaseId()), m)
	return &logv1.BreakMembershipResult{}, nil
}

// loseMembership ends the membership of a session that ends. A timer gives its partitions to
// others, because many sessions may end in one command.
func loseMembership(tx Tx, p ownedItem, end sessionEnd) {
	g := loadGroup(tx, p.name)
	g.remove(tx, end.leaseID)
	if !g.postpone(tx) {
		setTimer(tx, tx.Clock(), timerSettle, nameColumn(p.name))
	}
}

// settleGroup divides the partitions of a group whose members have changed.
func settleGroup(tx Tx, name string) {
	g := loadGroup(tx, name)
	if g.GetSettleMs() != 0 && Clock(g.GetSettleMs()) <= tx.Clock() {
		g.SettleMs, g.Settled = 0, int64(tx.Revision())
		save(tx, g.key(tx), &g.GroupRecord)
	}
	if g.GetDivideMs() != 0 && Clock(g.GetDivideMs()) <= tx.Clock() {
		g.DivideMs = 0
		save(tx, g.key(tx), &g.GroupRecord)
	}
	g.divide(tx)
}

// partitionTokenIs reports whether a partition belongs to a member with a token. It implements
// the guard of transactions (promise R3).
func partitionTokenIs(r Reader, name string, partition uint32, token int64) bool {
	var rec storagev1.PartitionRecord
	if !load(r, partitionKey(r, name, partition), &rec) || rec.GetToken() != token {
		return false
	}
	m := loadGroup(r, name).member(r, rec.GetLeaseId())
	return m != nil && m.GetTicket() < token && !sessionEnding(r, rec.GetLeaseId())
}

// group is the group of a name. One without members has no record.
type group struct {
	storagev1.GroupRecord
	name string
}

func (g *group) key(r Reader) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Group), g.name)
}

func partitionKey(r Reader, name string, partition uint32) []byte {
	return keys.U32(keys.Name(keys.Prefix(r.Namespace(), keys.Partition), name), partition)
}

func (g *group) memberKey(r Reader, leaseID int64) []byte {
	return keys.I64(keys.Name(keys.Prefix(r.Namespace(), keys.GroupMember), g.name), leaseID)
}

func loadGroup(r Reader, name string) *group {
	g := &group{name: name}
	load(r, g.key(r), &g.GroupRecord)
	return g
}

// record returns the record of a membership, which is empty if there is none.
func (g *group) record(r Reader, leaseID int64) *storagev1.GroupMemberRecord {
	m := &storagev1.GroupMemberRecord{}
	load(r, g.memberKey(r, leaseID), m)
	return m
}

// member returns the record of a member, nil if the session is none.
func (g *group) member(r Reader, leaseID int64) *storagev1.GroupMemberRecord {
	if m := g.record(r, leaseID); m.GetTicket() != 0 && m.GetBrokenUntilMs() == 0 {
		return m
	}
	return nil
}

// broken reports whether a session's membership was broken, and still keeps its partitions from others.
func (g *group) broken(r Reader, leaseID int64) bool {
	return g.record(r, leaseID).GetBrokenUntilMs() != 0
}

func (g *group) timerColumns(leaseID int64) []byte { return keys.I64(nameColumn(g.name), leaseID) }

// groupOf returns a group to the owner of a member.
func groupOf(r Reader, name string, leaseID int64) (*group, *logv1.Refusal) {
	if sessionEnding(r, leaseID) {
		return nil, noMember(leaseID)
	}
	if refusal := checkHolder(r, leaseID); refusal != nil {
		return nil, refusal
	}
	g := loadGroup(r, name)
	if g.member(r, leaseID) == nil {
		return nil, noMember(leaseID)
	}
	return g, nil
}

func noMember(leaseID int64) *logv1.Refusal {
	return refuse(logv1.Reason_REASON_NOT_HELD, "session %d is no member of the group", leaseID)
}

// dismiss ends a membership while its session lives on.
func (g *group) dismiss(tx Tx, leaseID int64) {
	disown(tx, leaseID, ownedMember, nameColumn(g.name))
	g.remove(tx, leaseID)
	g.reassign(tx)
}

// reassign divides the partitions in this commit, or soon if the group is large.
func (g *group) reassign(tx Tx) {
	if !g.postpone(tx) {
		g.divide(tx)
	}
}

// postpone reports whether a group is large, and then makes sure that a timer divides it.
func (g *group) postpone(tx Tx) bool {
	if !since(tx, format9) || g.GetMembers() <= smallGroup {
		return false
	}
	if g.GetDivideMs() == 0 {
		g.DivideMs = int64(later(tx, g.GetMembers()/membersPerMS))
		setTimer(tx, Clock(g.GetDivideMs()), timerSettle, nameColumn(g.name))
		save(tx, g.key(tx), &g.GroupRecord)
	}
	return true
}

// remove takes a member off the record, and with the last one the whole group. The partitions
// of the others stay as they are until divide.
func (g *group) remove(tx Tx, leaseID int64) {
	if until := g.record(tx, leaseID).GetBrokenUntilMs(); until != 0 {
		clearTimer(tx, Clock(until), timerBrokenMember, g.timerColumns(leaseID))
	}
	tx.Delete(g.memberKey(tx, leaseID))
	if g.Members--; g.GetMembers() > 0 {
		save(tx, g.key(tx), &g.GroupRecord)
		return
	}
	tx.Delete(g.key(tx))
	for i := range g.GetOf() {
		tx.Delete(partitionKey(tx, g.name, i))
	}
}

// emitShare tells a member that its share is another one now, or none.
func emitShare(tx Tx, lost *queryv1.LostEvent) {
	lost.Kind = queryv1.LostEvent_KIND_PARTITIONS
	emitLost(tx, lost)
}
