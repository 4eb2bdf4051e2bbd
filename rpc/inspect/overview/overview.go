package overview

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/api/relays"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

const (
	maxFindings = 20
	// topRows is the number of locks, and of queues, in an overview.
	topRows = 5
)

// Overview counts the resources other than keys, and finds what needs attention. It skips the first
// offset findings.
func (s *Scan) Overview(offset int) *conclavev1.GetOverviewResponse {
	out := &conclavev1.GetOverviewResponse{ReadAt: timestamppb.New(s.Now)}
	f, queues := newFinder(s, offset+maxFindings), top[row]{limit: topRows, compare: byLoad}
	for _, kind := range kinds {
		count := &conclavev1.ResourceCount{Kind: kind}
		count.Truncated = s.rows(kind, false, func(r row) {
			count.Count++
			if f.check(r); kind == queue {
				queues.add(r)
			}
		})
		if out.Counts = append(out.Counts, count); !count.Truncated {
			f.checkVanished(kind)
		}
	}
	for _, o := range s.Reader.Outboxes() {
		for _, found := range OutboxFindings(o) {
			f.add(o.Backlog, found)
		}
	}
	graph := s.Reader.Graph("", s.Now)
	f.checkLocks(graph)
	locks := top[*inspect.Lock]{limit: topRows, compare: func(a, b *inspect.Lock) int {
		return cmp.Or(cmp.Compare(b.Blocked, a.Blocked), cmp.Compare(a.GetName(), b.GetName()))
	}}
	for _, l := range graph.Locks {
		locks.add(l)
	}
	quotas := min(offset, len(s.Quotas))
	out.Findings, out.TotalFindings = f.finish(offset - quotas)
	// A quota comes first, because it may cause the other findings.
	out.Findings, out.TotalFindings = slices.Concat(s.Quotas[quotas:], out.Findings), out.TotalFindings+int64(len(s.Quotas))
	out.Findings = out.Findings[:min(len(out.Findings), maxFindings)]
	out.Restricted = !s.Viewer.SeesMetrics(s.Reader.Namespace().ID)
	out.Unexamined = s.unexamined(out, graph)
	out.Locks, out.Queues = translate.Each(locks.sorted(), translate.LockNode), translate.Each(queues.sorted(), s.resource)
	return out
}

// unexamined describes what an overview has omitted.
func (s *Scan) unexamined(out *conclavev1.GetOverviewResponse, graph *inspect.Graph) (omitted []string) {
	if out.Restricted || !s.Viewer.Reads(s.Reader.Namespace().ID, logv1.Thing_THING_KEY, relays.Prefix) {
		omitted = append(omitted, "resources or outboxes that this user lacks the permission to read")
	}
	for _, n := range out.Counts {
		if n.Truncated {
			omitted = append(omitted, "some of more than 100,000 "+strings.ToLower(strings.TrimPrefix(n.Kind.String(), "RESOURCE_KIND_"))+" names")
		}
	}
	if graph.Truncated || s.Reader.MoreOutboxes {
		omitted = append(omitted, "some contended locks or outboxes, because there are too many")
	}
	return omitted
}
