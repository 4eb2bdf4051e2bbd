package auth

import (
	"context"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Query answers a query if the caller may see the answer.
func (g *Guard) Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	var only *queryv1.Answer
	err := g.QueryAll(ctx, shard, read, []*queryv1.Query{q}, func(_ int, answer *queryv1.Answer) { only = answer })
	return only, err
}

// QueryAll answers queries as cluster.QueryAll does. Those whose answer the caller may not see
// are refused, and lists leave out what the caller may not see.
func (g *Guard) QueryAll(ctx context.Context, shard uint64, read api.ReadOptions, queries []*queryv1.Query,
	answered func(i int, answer *queryv1.Answer)) error {
	for next := 0; next < len(queries); {
		t := g.table.Load()
		together := next
		for together < len(queries) && t.open(ctx, queries[together]) {
			together++
		}
		if together == next { // one that needs a closer look
			answer, err := g.ask(ctx, shard, read, queries[next])
			if err != nil {
				return err
			}
			answered(next, answer)
			next++
			continue
		}
		done, err := g.askAll(ctx, t, shard, read, queries[next:together], func(i int, answer *queryv1.Answer) { answered(next+i, answer) })
		if err != nil {
			return err
		}
		next += done
	}
	return nil
}

// open reports whether the caller may see everything that the answer to a query may have.
func (t *table) open(ctx context.Context, q *queryv1.Query) bool {
	_, refusal := t.allow(ctx, q.GetNamespaceId(), func(found func(entry.Need)) { entry.NeedsOfQuery(q, found) })
	return refusal == nil && (!t.GetEnabled() || !personal(q))
}

// askAll asks queries that a table permits. If the shard has heard of later rights by the time
// that it answers, nothing is answered, and the caller decides anew.
func (g *Guard) askAll(ctx context.Context, t *table, shard uint64, read api.ReadOptions, queries []*queryv1.Query,
	answered func(i int, answer *queryv1.Answer)) (done int, err error) {
	late, first := false, true
	err = g.cluster.QueryAll(ctx, shard, read, queries, func(i int, answer *queryv1.Answer) {
		if first {
			first, late = false, t.behind(g.cluster.Floor(shard))
		}
		if !late {
			answered(i, answer)
		}
	})
	if err != nil {
		return 0, err
	}
	if late {
		_, err := g.latest(ctx)
		return 0, err
	}
	return len(queries), nil
}

// ask answers one query that is refused by the node's table, or whose answer has to be looked
// through.
func (g *Guard) ask(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	for {
		var by *user
		t, refusal := g.decide(ctx, func(t *table) (refusal *logv1.Refusal) {
			by, refusal = t.allow(ctx, q.GetNamespaceId(), func(found func(entry.Need)) {
				if needsPermission(q) {
					entry.NeedsOfQuery(q, found)
				}
			})
			if refusal != nil && asksForShare(q) {
				if member, denied := t.allow(ctx, q.GetNamespaceId(), needsOfMember(q)); denied == nil {
					by, refusal = member, nil // visible checks whose share it is
				}
			}
			return refusal
		})
		if refusal != nil {
			return &queryv1.Answer{Refusal: refusal}, nil
		}
		by.restrict(q)
		var out *queryv1.Answer
		done, err := g.askAll(ctx, t, shard, read, []*queryv1.Query{q}, func(_ int, answer *queryv1.Answer) { out = answer })
		if err != nil {
			return nil, err
		}
		if done == 0 {
			continue
		}
		if !t.GetEnabled() || by.root {
			return out, nil
		}
		if out = by.visible(q, out); out != nil {
			return out, nil
		}
		// Nothing on this page is visible, and q asks for the next one now. This node has what the
		// first page was read from.
		read = api.ReadOptions{Serializable: true}
	}
}
