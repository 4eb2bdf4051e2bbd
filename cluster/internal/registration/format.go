package registration

import (
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/peers"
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
	return min(max(entry.AutomaticFormat, r.catalog.Format()), entry.Format), true
}

// Binary describes this node's binary to the node that finalizes an upgrade.
func (r *Registrar) Binary() *peerv1.Binary {
	binary := &peerv1.Binary{Format: entry.Format, Start: r.history.Count}
	if r.opts.FinalizeAfter > 0 {
		binary.FinalizeInMs = new(max(0, r.opts.FinalizeAfter-time.Since(time.UnixMilli(r.history.SinceMS))).Milliseconds())
	}
	return binary
}

// olderTimeout is how long a founder waits for one with an older format to register.
const olderTimeout = 5 * time.Second

// waitForOlder waits while a running founder has an older format and no node has registered. The
// first registration sets the oldest format that the cluster accepts, so the oldest must be first.
func (r *Registrar) waitForOlder(ctx context.Context) {
	undecided := func() bool { return !r.id.Join && len(r.id.Members) > 1 && len(r.catalog.Nodes()) == 0 }
	if !undecided() {
		return
	}
	if _, _, err := r.replicas.System().WaitLeader(ctx); err != nil {
		return // stopping
	}
	ctx, cancel := context.WithTimeout(ctx, olderTimeout)
	defer cancel()
	older := func(report peers.Report) bool {
		return report.Response.GetClusterId() == r.id.ClusterID && report.Response.GetFormat() < entry.Format
	}
	for undecided() && slices.ContainsFunc(r.opts.Client.Survey(ctx, "", nil), older) && pause.For(ctx, retryPause/10) {
		r.log.Debug().Msg("waiting for a founding member with an older version to register first")
	}
}
