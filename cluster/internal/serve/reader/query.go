package reader

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Query answers one query.
func (r *Reader) Query(ctx context.Context, shard uint64, opts api.ReadOptions, q *queryv1.Query) (only *queryv1.Answer, err error) {
	err = r.QueryAll(ctx, shard, opts, []*queryv1.Query{q}, func(_ int, answer *queryv1.Answer) { only = answer })
	return only, err
}

// QueryAll answers queries from one state of a shard. It calls answered in this goroutine, in order.
// An error applies to all queries that were not answered.
func (r *Reader) QueryAll(ctx context.Context, shard uint64, opts api.ReadOptions, queries []*queryv1.Query,
	answered func(i int, answer *queryv1.Answer)) error {
	if len(queries) != 1 || !queries[0].GetGetHistory().GetComplete() {
		return r.queryOne(ctx, shard, opts, queries, answered)
	}
	var only *queryv1.Answer
	if err := r.queryOne(ctx, shard, opts, queries, func(_ int, answer *queryv1.Answer) { only = answer }); err != nil {
		return err
	}
	if result := only.GetGetHistory(); result != nil {
		r.fillGaps(ctx, shard, queries[0], result)
	}
	answered(0, only)
	return nil
}

// queryOne is QueryAll for one replica.
func (r *Reader) queryOne(ctx context.Context, shard uint64, opts api.ReadOptions, queries []*queryv1.Query,
	answered func(i int, answer *queryv1.Answer)) error {
	if shard == api.SystemShard {
		return r.queryLocal(ctx, r.replicas.System(), opts, queries, answered)
	}
	t, err := r.route(ctx, shard)
	if err != nil {
		return err
	}
	if local := t.local.Load(); local != nil {
		done := 0
		err := r.queryLocal(ctx, local, t.including(opts), queries, func(i int, answer *queryv1.Answer) {
			done++
			answered(i, answer)
		})
		if err == nil || done > 0 || !t.lost(ctx, local) {
			return err
		}
	}

	req := &peerv1.ReadRequest{ShardId: shard, MinIndex: opts.MinIndex, Serializable: opts.Serializable}
	for _, q := range queries {
		encoded, err := q.MarshalVT()
		if err != nil {
			return err
		}
		req.Queries = append(req.Queries, encoded)
	}
	response, err := t.read(ctx, req, opts.Turns)
	if errors.Is(err, errLocal) {
		return r.queryOne(ctx, shard, opts, queries, answered)
	}
	if err != nil {
		return err
	}
	answers, err := response.Answers(len(queries))
	if err != nil {
		return err
	}
	for i, answer := range answers {
		answered(i, answer)
	}
	return nil
}

func (r *Reader) queryLocal(ctx context.Context, local *replica.Replica, opts api.ReadOptions, queries []*queryv1.Query,
	answered func(i int, answer *queryv1.Answer)) error {
	ctx, cancel := ctx, func() {}
	if !opts.Serializable || opts.MinIndex > local.State().Applied() || opts.Turns != nil { // this may have to wait
		ctx, cancel = api.WithDefaultTimeout(ctx)
	}
	defer cancel()
	err := local.Query(ctx, opts, queries, answered)
	if err != nil && (r.stopping.Err() != nil || local.Closed() || local.Quarantined() != nil) {
		err = api.ErrStopped
	}
	return err
}

// including returns options with which the local replica includes what other sources have returned.
func (t *route) including(opts api.ReadOptions) api.ReadOptions {
	if seen := t.seen.Load(); seen != nil {
		opts.MinIndex = max(opts.MinIndex, seen.Index)
	}
	return opts
}

// lost reports whether a read of a replica failed because it has moved away or is quarantined, so that another may
// succeed.
func (t *route) lost(ctx context.Context, local *replica.Replica) bool {
	return ctx.Err() == nil && t.reader.stopping.Err() == nil && !usable(local)
}

func usable(local *replica.Replica) bool { return local != nil && local.Serving() && !local.Closed() }

// errLocal means that this node's replica has become the source.
var errLocal = errors.New("this node has a replica now")

// read has another node's replica serve a request, and records the position of the response.
func (t *route) read(ctx context.Context, req *peerv1.ReadRequest, turns *budget.Turns) (Response, error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	for wait := minPause; ; wait = min(2*wait, maxPause) {
		req.MinIndex = max(req.GetMinIndex(), t.index())
		for _, p := range t.reader.locator.Hosts(t.shard) {
			if err := turns.Enter(ctx); err != nil {
				return Response{}, err
			}
			response, err := t.readFrom(ctx, p, req)
			turns.Leave()
			switch {
			case err == nil:
				t.noteRemote(response.Position)
				return response, nil
			case errors.Is(err, errRejected):
				return response, api.Reject(logv1.Reason_REASON_UNKNOWN_COMMAND, "%v", err)
			case ctx.Err() == nil:
				t.reader.retries.Debug().Err(err).Uint64("shard", t.shard).Str("peer", p.Name()).Msg("cannot read the node's replica")
			}
		}
		t.reader.locator.Ask(t.shard)
		pause.For(ctx, wait)
		if err := t.giveUp(ctx); err != nil {
			return Response{}, err
		}
		if usable(t.local.Load()) {
			return Response{}, errLocal
		}
	}
}

// slowRead is how long a read may take before it is abandoned for a change of the shard's leader.
const slowRead = 250 * time.Millisecond

// readFrom reads from one node. The shard's other nodes replace a frozen leader before its connection
// times out.
func (t *route) readFrom(ctx context.Context, from *peers.Peer, req *peerv1.ReadRequest) (Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	moved := t.reader.locator.Leader(t.shard).Moved
	defer time.AfterFunc(slowRead, func() {
		select {
		case <-moved:
			cancel()
		case <-ctx.Done():
		}
	}).Stop()
	return readRemote(ctx, from, req)
}
