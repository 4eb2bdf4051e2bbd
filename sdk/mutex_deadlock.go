package conclave

import (
	"context"
	"slices"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// This file records in a context which holds last during a wait. The service detects deadlocks from them.

// maxKept limits how many holds a request names that its caller keeps.
const maxKept = 64

// kept is a hold that lasts as long as what is done with a context, and those that were kept
// before it.
type kept struct {
	client *Client
	ref    func() HoldRef
	held   func() bool
	before *kept
}

type keptKey struct{}

// keptBy returns a copy of ctx by which other locks know that this hold is kept.
func (h *Hold) keptBy(ctx context.Context) context.Context {
	return keeping(ctx, &kept{client: h.session.client, ref: h.Ref, held: h.Held})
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
		client: s.client,
		ref:    func() HoldRef { return hold },
		held:   func() bool { return true },
	})
}

// Apart returns a copy of ctx that declares no holds to deadlock detection. Use it for background work
// that starts under a mutex, if the holder does not wait for that work before unlocking.
func Apart(ctx context.Context) context.Context {
	return context.WithValue(ctx, keptKey{}, (*kept)(nil))
}

// keptIn returns the holds of the session's namespace that its caller keeps.
func (s *Session) keptIn(ctx context.Context) (refs []*conclavev1.HoldRef) {
	k, _ := ctx.Value(keptKey{}).(*kept)
	for ; k != nil && len(refs) < maxKept; k = k.before {
		if sameNamespace(k.client, s.client) && k.held() {
			refs = append(refs, k.ref().proto())
		}
	}
	return refs
}

func sameNamespace(a, b *Client) bool {
	return a == b || a.Namespace() == b.Namespace() && slices.Equal(a.Endpoints(), b.Endpoints())
}
