package router

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// drainTimeout is how long Drain waits. A peer that hangs never ends its stream.
const drainTimeout = time.Second

// Drain tells the other nodes to stop forwarding commands, and waits until they have the outcomes
// of all that they sent: without them, they could not tell whether to retry. Call it once.
func (r *Router) Drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	close(r.draining)
	for r.streams.Load() > 0 && pause.For(ctx, 5*time.Millisecond) {
	}
}

// ServeProposals implements PeerService.Propose: it queues the commands of each message with the
// shard's leader at once, and answers as they are decided. The stream has no limit of its own on
// undecided commands, which would delay all shards and namespaces: each leader's fair queue limits them.
func (r *Router) ServeProposals(ctx context.Context, stream *connect.BidiStream[peerv1.ProposeRequest, peerv1.ProposeResponse]) error {
	r.streams.Add(1)
	defer r.streams.Add(-1)
	select {
	case <-r.draining:
		return connect.NewError(connect.CodeUnavailable, api.ErrStopped)
	default:
	}
	replies := newReplies(stream.Send)
	if err := replies.send(&peerv1.ProposeResponse{}); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var draining sync.WaitGroup
	defer draining.Wait()
	defer replies.wait()
	defer cancel()
	draining.Go(func() {
		select {
		case <-r.draining:
			_ = replies.send(&peerv1.ProposeResponse{Stopping: true})
		case <-ctx.Done():
		}
	})
	for {
		request, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			replies.wait() // the other node still reads
			return nil
		}
		if err != nil {
			return err
		}
		for _, proposal := range request.GetProposals() {
			if !applicable(proposal.GetCommand()) {
				return connect.NewError(connect.CodeInvalidArgument, errInapplicable)
			}
		}
		if err := replies.awaitReader(ctx); err != nil {
			return err
		}
		replies.add(ctx, r.accept(request))
	}
}

var errInapplicable = errors.New("a forwarded command is malformed, or unknown to this node")

// applicable reports whether a command can be applied. Each replica stops at one that it
// cannot apply (promise S4), and whoever reaches the peer port can send one.
func applicable(encoded []byte) bool {
	var command logv1.Command
	return command.UnmarshalVTUnsafe(encoded) == nil && command.GetBody() != nil && !api.HasUnknown(command.ProtoReflect())
}

// part is the proposals of a message that are decided together: those in one log entry,
// or those that were not queued.
type part struct {
	calls   []uint64
	pending []leader.Pending // of the calls; nil if err is set
	err     error
	term    uint64 // in which this node led when it queued them
}

// accept submits the commands of a message, shard by shard.
func (r *Router) accept(request *peerv1.ProposeRequest) []part {
	var parts []part
	proposals := request.GetProposals()
	for len(proposals) > 0 {
		shard := proposals[0].GetShardId()
		n := 1
		for n < len(proposals) && proposals[n].GetShardId() == shard {
			n++
		}
		parts = r.submit(parts, shard, proposals[:n])
		proposals = proposals[n:]
	}
	return parts
}

func (r *Router) submit(parts []part, shard uint64, proposals []*peerv1.Proposal) []part {
	commands := make([][]byte, len(proposals))
	calls := make([]uint64, len(proposals))
	for i, proposal := range proposals {
		commands[i], calls[i] = proposal.GetCommand(), proposal.GetCallId()
	}
	var term uint64
	pending, err := []leader.Pending(nil), leader.ErrNotApplied
	if shard == api.SystemShard || r.catalog.KnowsFormat() {
		if local, ok := r.replicas.Replica(shard); ok {
			pending, err = r.gate.Submit(local, nil, commands)
			if info, _ := local.Leadership(); info.Leader == local.ID() {
				term = info.Term
			}
		}
	}
	if err != nil {
		return append(parts, part{err: err, calls: calls})
	}
	for from, to := 0, 1; from < len(pending); to++ {
		if to == len(pending) || !pending[to].Beside(pending[from]) {
			parts = append(parts, part{calls: calls[from:to], pending: pending[from:to], term: term})
			from = to
		}
	}
	return parts
}

// done returns the channel that is closed when the part is decided, nil if it already is.
func (p *part) done() <-chan struct{} {
	if p.pending == nil {
		return nil
	}
	select {
	case <-p.pending[0].Done():
		return nil
	default:
		return p.pending[0].Done()
	}
}

// outcomes returns the outcomes of the calls, which must be decided.
func (p *part) outcomes() []*peerv1.Outcome {
	outcomes := make([]*peerv1.Outcome, len(p.calls))
	for i, call := range p.calls {
		result, err := p.result(i)
		outcomes[i] = &peerv1.Outcome{CallId: call, Result: result, Status: outcomeStatus(err), Term: p.term}
		if err != nil {
			outcomes[i].Detail = err.Error()
		}
		if full, ok := errors.AsType[*api.MemoryError](err); ok {
			outcomes[i].MemoryNode, outcomes[i].MostMemory = full.Node, full.Most
		}
		if over, ok := errors.AsType[*api.QuotaError](err); ok {
			outcomes[i].RetryAfterMs = over.RetryAfter.Milliseconds()
		}
	}
	return outcomes
}

// result returns the encoded result of the i-th call.
func (p *part) result(i int) ([]byte, error) {
	if p.err != nil {
		return nil, p.err
	}
	result, err := p.pending[i].Outcome()
	if err != nil {
		return nil, err
	}
	data, err := result.MarshalVT()
	if err != nil {
		return nil, errors.Join(api.ErrOutcomeUnknown, err)
	}
	return data, nil
}

func outcomeStatus(err error) peerv1.Outcome_Status {
	_, overQuota := errors.AsType[*api.QuotaError](err)
	switch {
	case err == nil:
		return peerv1.Outcome_STATUS_OK
	case errors.Is(err, leader.ErrNotApplied):
		return peerv1.Outcome_STATUS_NOT_LEADER
	case overQuota && errors.Is(err, api.ErrNoSpace):
		return peerv1.Outcome_STATUS_OVER_SIZE_QUOTA
	case overQuota:
		return peerv1.Outcome_STATUS_OVER_WRITE_QUOTA
	case errors.Is(err, api.ErrNoSpace):
		return peerv1.Outcome_STATUS_NO_SPACE
	case errors.Is(err, api.ErrOverloaded), errors.Is(err, api.ErrTooLarge):
		return peerv1.Outcome_STATUS_OVERLOADED
	default:
		return peerv1.Outcome_STATUS_UNKNOWN
	}
}
