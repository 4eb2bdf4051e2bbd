package auth

import (
	"context"
	"errors"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// MemoryUse returns use, but without the name of a namespace that the caller may not know. g and use may be nil.
func (g *Guard) MemoryUse(ctx context.Context, use *peerv1.MemoryUse) *peerv1.MemoryUse {
	if g == nil || use == nil {
		return use
	}
	if v, ok := g.scraper(ctx); ok && (v.user.enters(use.GetNamespaceId()) || v.user.seesSize(use.GetNamespaceId())) {
		return use
	}
	return &peerv1.MemoryUse{NamespaceId: use.GetNamespaceId(), Kind: use.GetKind()}
}

// StatusFor returns a status with MemoryUse applied. g may be nil.
func (g *Guard) StatusFor(ctx context.Context, status cluster.Status) cluster.Status {
	most := make(map[string]*peerv1.MemoryUse)
	for node, use := range status.MostMemory {
		most[node] = g.MemoryUse(ctx, use)
	}
	status.MostMemory = most
	return status
}

// withholdMemory applies MemoryUse to a rejection at the memory limit.
func (p *proposal) withholdMemory(o *api.Outcome) {
	if full, ok := errors.AsType[*api.MemoryError](o.Err); ok {
		o.Err = &api.MemoryError{Node: full.Node, Most: p.guard.MemoryUse(p.ctx, full.Most)}
	}
}
