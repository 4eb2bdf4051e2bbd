package partition

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// GetGroup returns a group and the partitions of its members.
func GetGroup(r core.Reader, q *queryv1.GetGroup) (*queryv1.GetGroupResult, *logv1.Refusal) {
	g := loadGroup(r, q.GetName())
	if q.GetOf() != 0 && g.GetMembers() > 0 && q.GetOf() != g.GetOf() {
		return nil, g.differs(q.GetOf())
	}
	var members []*groupMember
	if q.GetLeaseId() == 0 {
		members, _ = g.read(r)
	} else if m := g.readMember(r, q.GetLeaseId()); m != nil && !core.SessionEnding(r, m.leaseID) {
		members = append(members, m)
	} else {
		return nil, noMember(q.GetLeaseId())
	}
	info := g.info()
	for _, m := range members {
		if m.GetBrokenUntilMs() != 0 { // it must give up all that it has
			m.Quota = 0
		}
		keeps := int64(len(m.has)) - m.surplus()
		member := &queryv1.GroupMember{
			LeaseId: m.leaseID, Weight: m.GetWeight(), Quota: m.GetQuota(), ChangedRevision: m.GetChangedRevision(), Card: m.GetCard(),
			Partitions: rangesOf(m.has[:keeps]), Surplus: rangesOf(m.has[keeps:]), Value: m.GetValue(), Ended: m.ended(r),
		}
		if m.surplus() > 0 {
			member.AskedMs = m.GetAskedMs()
		}
		info.Members = append(info.Members, member)
	}
	result := &queryv1.GetGroupResult{Group: info}
	if q.GetLeaseId() != 0 {
		result.Owner = core.LoadLease(r, q.GetLeaseId()).GetOwner()
	}
	return result, nil
}

// ListGroups returns the groups that have members, by name.
func ListGroups(r core.Reader, q *queryv1.ListGroups) (*queryv1.ListGroupsResult, *logv1.Refusal) {
	page := core.NewPage(q.GetLimit())
	result := &queryv1.ListGroupsResult{}
	core.ListNames(r, keys.Group, q.GetPrefix(), q.GetAfter(), q.GetVisible(), func(name string, key, value []byte) bool {
		if !page.Reserve() {
			result.More = true
			return false
		}
		g := &group{name: name}
		core.Decode(key, value, &g.GroupRecord)
		result.Groups = append(result.Groups, g.info())
		return true
	})
	return result, nil
}

func (g *group) info() *queryv1.GroupInfo {
	return &queryv1.GroupInfo{
		Name: g.name, Of: g.GetOf(), Size: g.GetMembers(), Generation: g.GetGeneration(),
		Unowned: g.GetUnowned(), UnownedMs: g.GetUnownedMs(), Surplus: g.GetSurplus(), AskedMs: g.GetAskedMs(),
	}
}
