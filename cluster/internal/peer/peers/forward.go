package peers

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// peerStream is a stream of proposals to a peer.
type peerStream = connect.BidiStreamForClientSimple[peerv1.ProposeRequest, peerv1.ProposeResponse]

// forwarder sends commands to a peer that leads, over one stream. Commands that arrive
// while a message is being sent go together in the next one, and so do those that may wait.
type forwarder struct {
	service func() peerv1connect.PeerServiceClient

	// wake holds a token when queue has something.
	wake chan struct{}

	mu struct {
		sync.Mutex
		stopped bool
		nextID  uint64
		queue   forwardQueue
		// sent has the calls that wait for a response on the current stream.
		sent map[uint64]*forwardCall
		// last is when the last message was taken. flush wakes the sender at due, for the calls that may wait.
		last, due time.Time
		flush     *time.Timer
	}
}

// forwardCall is one forwarded command. The fields after id belong to the forwarder
// until the group is done.
type forwardCall struct {
	id      uint64
	shard   uint64
	command []byte
	group   *forwardGroup
	ended   bool
	result  *logv1.Result
	err     error
}

// forwardGroup is a group of commands that one caller forwards together. done is closed
// when all have ended.
type forwardGroup struct {
	calls []forwardCall
	open  int
	term  uint64 // the highest in the outcomes
	done  chan struct{}
}

// endLocked ends a call, if it has not ended.
func (c *forwardCall) endLocked(result *logv1.Result, err error) {
	if c.ended {
		return
	}
	c.ended, c.result, c.err = true, result, err
	if c.group.open--; c.group.open == 0 {
		close(c.group.done)
	}
}

func newForwarder(service func() peerv1connect.PeerServiceClient) *forwarder {
	f := &forwarder{service: service, wake: make(chan struct{}, 1)}
	f.mu.sent = make(map[uint64]*forwardCall)
	return f
}

// propose has the peer propose encoded commands. leader.ErrNotApplied and ErrOverloaded
// mean that the peer certainly did not. Closing lost ends the wait as ctx does, but
// only for repeatable commands. An error applies to all commands.
func (f *forwarder) propose(ctx context.Context, shard uint64, proposals []Proposal, lost <-chan struct{}) (*forwardGroup, error) {
	group := &forwardGroup{
		calls: make([]forwardCall, len(proposals)),
		open:  len(proposals),
		done:  make(chan struct{}),
	}
	f.mu.Lock()
	if f.mu.stopped {
		f.mu.Unlock()
		return nil, api.ErrStopped
	}
	pause := time.Duration(math.MaxInt64)
	for i := range group.calls {
		pause = min(pause, proposals[i].Pause)
		f.mu.nextID++
		group.calls[i] = forwardCall{id: f.mu.nextID, shard: shard, command: proposals[i].Command, group: group}
		f.mu.queue.add(&group.calls[i])
	}
	waits := pause > 0 && len(proposals) > 0 && f.flushAtLocked(f.mu.last.Add(pause))
	f.mu.Unlock()
	if !waits {
		f.signal()
	}
	for {
		select {
		case <-group.done:
			return group, nil
		case <-lost:
			lost = nil
			f.forget(group, func(i int) bool { return proposals[i].Repeatable })
		case <-ctx.Done():
			f.forget(group, func(int) bool { return true })
		}
	}
}

func (f *forwarder) signal() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// flushAtLocked has the queue sent at a time or earlier. It returns false if that time has passed.
func (f *forwarder) flushAtLocked(due time.Time) bool {
	now := time.Now()
	switch {
	case !due.After(now):
		return false
	case f.mu.flush == nil:
		f.mu.due, f.mu.flush = due, time.AfterFunc(due.Sub(now), f.signal)
	case !f.mu.due.After(now) || due.Before(f.mu.due):
		f.mu.due = due
		f.mu.flush.Reset(due.Sub(now))
	}
	return true
}

// forget ends the selected calls of a group that have not ended.
func (f *forwarder) forget(group *forwardGroup, which func(i int) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range group.calls {
		call := &group.calls[i]
		if call.ended || !which(i) {
			continue
		}
		if _, sent := f.mu.sent[call.id]; sent {
			delete(f.mu.sent, call.id)
			call.endLocked(nil, api.ErrOutcomeUnknown)
		} else {
			call.endLocked(nil, leader.ErrNotApplied)
		}
	}
	f.mu.queue.dropEnded()
}

// run keeps a stream open while there is something to send, until ctx ends.
func (f *forwarder) run(ctx context.Context) {
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			f.stop()
			return
		}
		f.converse(ctx)
	}
}

// converse opens a stream and sends queued calls until it fails. It sends nothing
// before the peer's greeting, so calls to an unreachable peer certainly had no effect.
func (f *forwarder) converse(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	stream, err := f.service().Propose(ctx)
	if err == nil {
		greeted, parting := make(chan struct{}), make(chan struct{})
		reader.Go(func() {
			f.receive(stream, greeted, parting)
			cancel() // ends send
		})
		if stream.Send(nil) == nil {
			f.send(ctx, stream, greeted, parting)
		}
		_ = stream.CloseRequest()
		select {
		case <-parting:
			reader.Wait() // the peer answers what it has received
		default:
		}
	}
	cancel()
	reader.Wait()
	if err == nil {
		_ = stream.CloseResponse()
	}
	f.fail(api.ErrOutcomeUnknown, leader.ErrNotApplied)
}

// send sends queued calls until the peer stops or ctx ends.
func (f *forwarder) send(ctx context.Context, stream *peerStream, greeted, parting <-chan struct{}) {
	select {
	case <-greeted:
	case <-ctx.Done():
		return
	}
	for {
		for request := f.next(); request != nil; request = f.next() {
			if stream.Send(request) != nil {
				return
			}
			select {
			case <-parting:
				return
			default:
			}
		}
		select {
		case <-f.wake:
		case <-parting:
			return
		case <-ctx.Done():
			return
		}
	}
}

// next returns a message with queued commands, nil if there are none.
func (f *forwarder) next() *peerv1.ProposeRequest {
	runtime.Gosched() // on a busy node, callers that are ready add their commands first
	f.mu.Lock()
	defer f.mu.Unlock()
	calls := f.mu.queue.take()
	if len(calls) == 0 {
		return nil
	}
	f.mu.last = time.Now()
	request := &peerv1.ProposeRequest{Proposals: make([]*peerv1.Proposal, len(calls))}
	for i, call := range calls {
		f.mu.sent[call.id] = call
		request.Proposals[i] = &peerv1.Proposal{CallId: call.id, ShardId: call.shard, Command: call.command}
	}
	return request
}

// receive processes responses until the stream ends. The first message is the greeting. It
// closes parting when the peer says that it stops.
func (f *forwarder) receive(stream *peerStream, greeted, parting chan<- struct{}) {
	if _, err := stream.Receive(); err != nil {
		return
	}
	close(greeted)
	for said := false; ; {
		response, err := stream.Receive()
		if err != nil {
			return
		}
		f.answer(response.GetOutcomes())
		if response.GetStopping() && !said {
			said = true
			close(parting)
		}
	}
}

// answer ends the calls whose outcomes have arrived.
func (f *forwarder) answer(outcomes []*peerv1.Outcome) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, outcome := range outcomes {
		if call := f.mu.sent[outcome.GetCallId()]; call != nil {
			delete(f.mu.sent, outcome.GetCallId())
			if !call.ended {
				call.group.term = max(call.group.term, outcome.GetTerm())
			}
			call.endLocked(decodeOutcome(outcome))
		}
	}
}

func decodeOutcome(outcome *peerv1.Outcome) (*logv1.Result, error) {
	switch outcome.GetStatus() {
	case peerv1.Outcome_STATUS_OK:
		result := &logv1.Result{}
		if err := result.UnmarshalVT(outcome.GetResult()); err != nil {
			return nil, errors.Join(api.ErrOutcomeUnknown, err)
		}
		return result, nil
	case peerv1.Outcome_STATUS_NOT_LEADER:
		return nil, leader.ErrNotApplied
	case peerv1.Outcome_STATUS_OVERLOADED:
		return nil, api.ErrOverloaded
	case peerv1.Outcome_STATUS_OVER_SIZE_QUOTA:
		return nil, &api.QuotaError{Message: outcome.GetDetail()}
	case peerv1.Outcome_STATUS_OVER_WRITE_QUOTA:
		return nil, &api.QuotaError{Message: outcome.GetDetail(), RetryAfter: time.Duration(max(1, outcome.GetRetryAfterMs())) * time.Millisecond}
	case peerv1.Outcome_STATUS_NO_SPACE:
		if node := outcome.GetMemoryNode(); node != "" {
			return nil, &api.MemoryError{Node: node, Most: outcome.GetMostMemory()}
		}
		return nil, api.ErrNoSpace
	default:
		return nil, api.ErrOutcomeUnknown
	}
}

// fail ends all calls.
func (f *forwarder) fail(sent, queued error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, call := range f.mu.sent {
		call.endLocked(nil, sent)
	}
	for _, calls := range f.mu.queue.calls {
		for _, call := range calls {
			call.endLocked(nil, queued)
		}
	}
	f.mu.sent, f.mu.queue = make(map[uint64]*forwardCall), forwardQueue{}
}

// stop ends all calls, including later ones.
func (f *forwarder) stop() {
	f.mu.Lock()
	f.mu.stopped = true
	f.mu.Unlock()
	f.fail(api.ErrOutcomeUnknown, api.ErrStopped)
}
