package overview

import (
	"cmp"
	"math"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/text/match"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// top keeps the first values in an order, in memory for twice as many.
type top[T any] struct {
	limit   int
	compare func(a, b T) int
	values  []T
	total   int64
}

func (t *top[T]) add(v T) {
	if t.total++; len(t.values) == 2*t.limit {
		t.sorted()
	}
	if t.total <= int64(2*t.limit) || t.compare(v, t.values[t.limit-1]) < 0 {
		t.values = append(t.values, v)
	}
}

func (t *top[T]) sorted() []T {
	slices.SortStableFunc(t.values, t.compare)
	t.values = slices.Delete(t.values, min(t.limit, len(t.values)), len(t.values))
	return t.values
}

// label is what a row is sorted by. A session's name is only a number.
func (r row) label() string {
	if r.kind == session {
		return cmp.Or(r.identity, "\xff")
	}
	return r.name
}

func byName(a, b row) int {
	return cmp.Or(cmp.Compare(a.label(), b.label()), cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
}

func byLoad(a, b row) int { return cmp.Or(slices.Compare(b.load[:], a.load[:]), byName(a, b)) }

func byAge(a, b row) int {
	return cmp.Or(cmp.Compare(cmp.Or(a.sinceMs, math.MaxInt64), cmp.Or(b.sinceMs, math.MaxInt64)), byName(a, b))
}

var orders = map[conclavev1.ResourceOrder]func(a, b row) int{
	conclavev1.ResourceOrder_RESOURCE_ORDER_UNSPECIFIED: byName,
	conclavev1.ResourceOrder_RESOURCE_ORDER_LOAD:        byLoad,
	conclavev1.ResourceOrder_RESOURCE_ORDER_AGE:         byAge,
}

// Search returns the first limit resources that match a valid request.
func (s *Scan) Search(req *conclavev1.SearchResourcesRequest, limit int) *conclavev1.SearchResourcesResponse {
	out := &conclavev1.SearchResourcesResponse{ReadAt: timestamppb.New(s.Now)}
	text, found := match.New(req.GetContains()), top[row]{limit: limit, compare: orders[req.GetOrderBy()]}
	past, more := s.pastNames(req)
	for _, kind := range kinds {
		if req.GetKind() != kind && req.GetKind() != conclavev1.ResourceKind_RESOURCE_KIND_UNSPECIFIED {
			continue
		}
		truncated := s.rows(kind, req.GetKind() == session, func(r row) {
			if delete(past, row{kind: kind, name: r.name}); text.InAny(r.name, r.identity) {
				found.add(r)
			}
		})
		out.Truncated = out.Truncated || truncated
	}
	for r := range past {
		found.add(r)
	}
	out.Truncated = out.Truncated || more
	out.Resources, out.Total = translate.Each(found.sorted(), s.resource), found.total
	return out
}

// maxPastNames is how many names a search takes from the history.
const maxPastNames = 1000

// pastNames returns the names in the history that match a request with a text, and whether there are more.
func (s *Scan) pastNames(req *conclavev1.SearchResourcesRequest) (names map[row]bool, more bool) {
	things, recorded := translate.RecordedThings(req.GetKind())
	if !recorded || req.GetContains() == "" {
		return nil, false
	}
	result := s.Reader.HistoryIfKnown(&queryv1.GetHistory{
		Form: queryv1.GetHistory_FORM_NAMES, Things: things, Contains: req.GetContains(), Limit: maxPastNames, Complete: true,
	})
	names = make(map[row]bool)
	for _, r := range result.GetRecords() {
		names[row{kind: translate.ResourceRef(r.GetThing(), "").GetKind(), name: r.GetName()}] = true
	}
	return names, result.GetMore()
}
