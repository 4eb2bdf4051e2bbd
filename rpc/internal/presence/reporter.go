// Package presence commits the reports of closed presence streams. A report that is late or lost is safe:
// the session then expires later, or by its TTL.
package presence

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/rpc/auth"
)

const (
	// batchSize bounds the reports of this node that a renewal or an attachment can wait behind.
	batchSize = 128
	// maxQueued bounds the waiting reports of one shard.
	maxQueued = 200_000
	// maxAge is how long a report is retried.
	maxAge = time.Minute
	// maxAwait is how long a handler may stay for its report.
	maxAwait = 10 * time.Second
	// The pause before a retry doubles between these bounds.
	minPause, maxPause = 10 * time.Millisecond, time.Second
)

// Proposer commits commands.
type Proposer interface {
	ProposeAll(ctx context.Context, shard uint64, cmds []*logv1.Command, decided func([]api.Outcome))
}

// Reporter has one batch of reports in flight for each shard. It is safe for concurrent use.
type Reporter struct {
	cluster Proposer
	log     zerolog.Logger
	ctx     context.Context
	cancel  context.CancelFunc
	senders sync.WaitGroup

	mu sync.Mutex // protects queues, and orders the start of a sender before Close
	// queues has an entry for each shard whose sender runs.
	queues map[uint64][]report
}

type report struct {
	command *logv1.Command
	queued  time.Time
	taken   chan struct{}
}

// NewReporter returns a Reporter that works until ctx is done or Close is called.
func NewReporter(ctx context.Context, to Proposer, log zerolog.Logger) *Reporter {
	r := &Reporter{cluster: to, log: log.Sample(&zerolog.BurstSampler{Burst: 3, Period: 10 * time.Second}), queues: make(map[uint64][]report)}
	r.ctx, r.cancel = context.WithCancel(auth.Node(ctx)) // the client's token may have expired
	return r
}

// Close drops the waiting reports, and waits for the goroutines.
func (r *Reporter) Close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.senders.Wait()
}

// Report queues the report of a closed stream. The channel is closed when it leaves the queue, unless the
// Reporter is closed first.
func (r *Reporter) Report(where api.Namespace, closed *logv1.DetachStream) (taken <-chan struct{}) {
	command := &logv1.Command{NamespaceId: where.ID, Body: &logv1.Command_DetachStream{DetachStream: closed}}
	next := report{command, time.Now(), make(chan struct{})}
	if full := r.enqueue(where.Shard, next); full {
		close(next.taken)
		r.log.Warn().Uint64("shard", where.Shard).Msg("too many closed presence streams to report; some sessions will expire by their TTL")
	}
	return next.taken
}

// Await waits a limited time for a channel of Report. Thousands of streams can close at once, and their handlers
// would otherwise all clean up ahead of other clients' requests.
func (r *Reporter) Await(taken <-chan struct{}) { pause.Unless(r.ctx, taken, maxAwait) }

func (r *Reporter) enqueue(shard uint64, next report) (full bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	queue, running := r.queues[shard]
	if full = len(queue) >= maxQueued; full || r.ctx.Err() != nil {
		return full
	}
	r.queues[shard] = append(queue, next)
	if !running {
		r.senders.Go(func() { r.send(shard) })
	}
	return false
}

// fill adds waiting reports to a batch. If it stays empty, the sender must end.
func (r *Reporter) fill(shard uint64, batch []report) []report {
	r.mu.Lock()
	defer r.mu.Unlock()
	queue := r.queues[shard]
	n := min(len(queue), batchSize-len(batch))
	for _, next := range queue[:n] {
		close(next.taken)
	}
	batch, r.queues[shard] = append(batch, queue[:n]...), queue[n:]
	if clear(queue[:n]); len(batch) == 0 {
		delete(r.queues, shard)
	}
	return batch
}

// send commits a shard's reports until there are none.
func (r *Reporter) send(shard uint64) {
	backoff := minPause
	for batch := r.fill(shard, nil); len(batch) > 0; batch = r.fill(shard, batch) {
		began, backlog := time.Now(), len(batch) == batchSize
		var wait time.Duration
		var err error
		switch batch, err = r.propose(shard, batch); {
		case r.ctx.Err() != nil:
			return
		case err != nil:
			r.log.Warn().Err(err).Uint64("shard", shard).Int("streams", len(batch)).Msg("cannot report closed presence streams; retrying for up to a minute")
			batch = slices.DeleteFunc(batch, func(failed report) bool { return time.Since(failed.queued) > maxAge })
			wait, backoff = backoff, min(2*backoff, maxPause)
		case backlog: // leave at least half of the time to other commands
			wait, backoff = min(time.Since(began), maxPause), minPause
		default:
			backoff = minPause
		}
		if wait > 0 && !pause.For(r.ctx, wait) {
			return
		}
	}
}

// propose returns the reports that must be retried, which is safe because they are idempotent.
func (r *Reporter) propose(shard uint64, batch []report) (failed []report, err error) {
	commands := make([]*logv1.Command, len(batch))
	for i := range batch {
		commands[i] = batch[i].command
	}
	r.cluster.ProposeAll(r.ctx, shard, commands, func(outcomes []api.Outcome) {
		for _, o := range outcomes {
			if failure := retryable(o); failure != nil {
				failed, err = append(failed, batch[o.Index]), failure
			}
		}
	})
	return failed, err
}

// retryable returns nil if a report is committed or its session is gone.
func retryable(o api.Outcome) error {
	refusal := o.Result.GetRefusal()
	if reason := refusal.GetReason(); refusal == nil || reason == logv1.Reason_REASON_LEASE_NOT_FOUND || reason == logv1.Reason_REASON_NAMESPACE_NOT_FOUND {
		return o.Err
	}
	return &api.RefusedError{Refusal: refusal}
}
