package conclave

import (
	"context"
	"iter"
	"slices"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// This file records in a context which holds and terms last during a wait. The service detects deadlocks from the holds.

// maxKept limits how many holds a request names that its caller keeps.
const maxKept = 64

// kept is a hold that lasts as long as what is done with a context, and those that were kept
// before it.
type kept struct {
	session *Session // of the hold, or the one that has declared it
	ref     func() HoldRef
	held    func() bool
	before  *kept
	// election is set instead of ref for a term.
	election string
}

type keptKey struct{}

// keptBy returns a copy of ctx by which other locks know that this hold is kept.
func (h *Hold) keptBy(ctx context.Context) context.Context {
	return keeping(ctx, &kept{session: h.session, ref: h.Ref, held: h.Held})
}

// keptBy returns a copy of ctx by which a campaign knows that it is inside this term.
func (t *Term) keptBy(ctx context.Context) context.Context {
	return keeping(ctx, &kept{session: t.session, election: t.election.name, held: t.Held})
}

// isInsideTerm reports whether a campaign would wait for its caller's term. The service rejects that of the term's
// explicit session by itself.
func (c *Candidacy) isInsideTerm(ctx context.Context) bool {
	for k, _ := ctx.Value(keptKey{}).(*kept); k != nil; k = k.before {
		if k.ref == nil && k.election == c.name && k.session != c.session && sameNamespace(k.session.client, c.client) && k.held() {
			return true
		}
	}
	return false
}

func keeping(ctx context.Context, k *kept) context.Context {
	k.before, _ = ctx.Value(keptKey{}).(*kept)
	return context.WithValue(ctx, keptKey{}, k)
}

// Keeping returns a copy of ctx that declares a hold of another process, such as a parent, which is
// released only after this process finishes. A wait with this context fails with ErrDeadlock if that
// hold closes a wait-for cycle.
func (s *Session) Keeping(ctx context.Context, hold HoldRef) context.Context {
	return keeping(ctx, &kept{
		session: s,
		ref:     func() HoldRef { return hold },
		held:    func() bool { return true },
	})
}

// Apart returns a copy of ctx that declares no holds to deadlock detection. Use it for background work
// that starts under a mutex, if the holder does not wait for that work before unlocking.
func Apart(ctx context.Context) context.Context {
	return context.WithValue(ctx, keptKey{}, (*kept)(nil))
}

// keptAt iterates over the holds of the client's namespace that a caller keeps, the innermost first.
func (c *Client) keptAt(ctx context.Context) iter.Seq[*kept] {
	return func(yield func(*kept) bool) {
		k, _ := ctx.Value(keptKey{}).(*kept)
		for n := 0; k != nil && n < maxKept; k = k.before {
			if k.ref == nil || !sameNamespace(k.session.client, c) || !k.held() {
				continue
			}
			if n++; !yield(k) {
				return
			}
		}
	}
}

// keptIn returns those holds for a request.
func (s *Session) keptIn(ctx context.Context) (refs []*conclavev1.HoldRef) {
	for k := range s.client.keptAt(ctx) {
		refs = append(refs, k.ref().proto())
	}
	return refs
}

// enclosing returns the hold that a caller may re-enter, or nil.
func (m *Mutex) enclosing(ctx context.Context) *kept {
	if !m.reentrant {
		return nil
	}
	for k := range m.client.keptAt(ctx) {
		if k.ref().Name == m.name && (k.session == m.session || m.session == nil && k.session.client == m.client && k.session.shared()) {
			return k
		}
	}
	return nil
}

func sameNamespace(a, b *Client) bool {
	return a == b || a.Namespace() == b.Namespace() && slices.Equal(a.Endpoints(), b.Endpoints())
}
