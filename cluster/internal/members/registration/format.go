package registration

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// The active format is the oldest in the node table. An upgraded node therefore registers the format
// that is active, not the newest that it supports, and package upgrade raises all records later.

// firstFormat returns the format that this node tries to register. If its table is outdated, the
// cluster rejects that format as too old. ok is false if ctx is done first.
func (r *Registrar) firstFormat(ctx context.Context) (format uint32, ok bool) {
	// A table is also empty if the node crashed before its state was flushed.
	for !r.id.Join && len(r.catalog.Nodes()) == 0 {
		answer, err := r.reader.Query(ctx, api.SystemShard, api.ReadOptions{},
			&queryv1.Query{Body: &queryv1.Query_ListNodes{ListNodes: &queryv1.ListNodes{}}})
		if err == nil && len(answer.GetListNodes().GetNodes()) == 0 {
			return entry.Format, true // a new cluster starts finalized
		}
		if err == nil && r.catalog.Load(ctx) == nil {
			break
		}
		r.log.Debug().Err(err).Msg("cannot read the node table yet")
		if !pause.For(ctx, retryPause) {
			return 0, false
		}
	}
	return min(r.catalog.Format(), entry.Format), true
}

// Binary describes this node's binary to the node that finalizes an upgrade.
func (r *Registrar) Binary() *peerv1.Binary {
	binary := &peerv1.Binary{Format: entry.Format, Start: r.history.Count}
	if r.opts.FinalizeAfter > 0 {
		binary.FinalizeInMs = new(max(0, r.opts.FinalizeAfter-time.Since(time.UnixMilli(r.history.SinceMS))).Milliseconds())
	}
	return binary
}
