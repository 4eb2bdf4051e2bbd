package partition

import (
	"cmp"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// maxRanges is how many ranges of partitions one record of the journal has.
const maxRanges = 64

// Present visits the assignments of a group.
func Present(r core.Reader, name string, visit func(*logv1.HistoryRecord)) {
	g := loadGroup(r, name)
	members, _ := g.read(r)
	for _, m := range members {
		if m.GetBrokenUntilMs() == 0 {
			g.assignments(m.leaseID, m.GetCard(), m.has, visit)
		}
	}
}

// assignments visits a record for each token among some partitions of a member.
func (g *group) assignments(leaseID int64, card *logv1.Card, partitions []givenPartition, visit func(*logv1.HistoryRecord)) {
	partitions = slices.SortedStableFunc(slices.Values(partitions), func(a, b givenPartition) int { return cmp.Compare(a.token, b.token) })
	for len(partitions) > 0 {
		first, n := partitions[0], 1
		for n < len(partitions) && partitions[n].token == first.token {
			n++
		}
		for ranges := range slices.Chunk(rangesOf(partitions[:n]), maxRanges) {
			visit(&logv1.HistoryRecord{Thing: thing, Name: g.name, Token: first.token, LeaseId: leaseID, Partitions: ranges, Card: &logv1.Card{
				Identity: card.GetIdentity(), Host: card.GetHost(), Pid: card.GetPid(), Purpose: card.GetPurpose(), User: card.GetUser(),
				SinceMs: cmp.Or(first.sinceMs, card.GetSinceMs()), // an older format has not recorded the assignment's time
			}})
		}
		partitions = partitions[n:]
	}
}

// emitEnds gives the journal the ends of a member's assignments, unless it was broken before. why has their cause.
func (g *group) emitEnds(tx core.Tx, leaseID int64, why *queryv1.LostEvent) {
	if m := g.readMember(tx, leaseID); m != nil {
		g.assignments(leaseID, m.GetCard(), m.has, func(record *logv1.HistoryRecord) {
			record.Reason, record.Actor, record.User, record.Lost = why.Reason, why.Actor, why.User, why.Cause == "broken"
			core.EmitEnd(tx, record, why.Cause)
		})
	}
}
