package router

import (
	"context"
	"sync"

	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// maxUnsent is how many responses may wait for a peer to read them before its stream is no longer read.
const maxUnsent = 1024

// replies sends the outcomes of one stream's commands as they are decided, in any order. It has one
// goroutine for each log entry, however many messages the commands came in.
type replies struct {
	sending sync.Mutex // held during write
	write   func(*peerv1.ProposeResponse) error
	// unsent has a token for each response that is decided and not sent.
	unsent  chan struct{}
	running sync.WaitGroup

	mu sync.Mutex
	// waiting has the parts by the result of their done.
	waiting map[<-chan struct{}][]part
}

func newReplies(write func(*peerv1.ProposeResponse) error) *replies {
	return &replies{write: write, unsent: make(chan struct{}, maxUnsent), waiting: make(map[<-chan struct{}][]part)}
}

// send sends one message. It is safe for concurrent use.
func (r *replies) send(response *peerv1.ProposeResponse) error {
	r.sending.Lock()
	defer r.sending.Unlock()
	return r.write(response)
}

// awaitReader waits while the peer has too many responses to read.
func (r *replies) awaitReader(ctx context.Context) error {
	select {
	case r.unsent <- struct{}{}:
		<-r.unsent
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// add sends the outcomes of parts once they are decided, unless ctx is done first.
func (r *replies) add(ctx context.Context, parts []part) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range parts {
		done := p.done()
		if r.waiting[done] == nil {
			r.running.Go(func() { r.respond(ctx, done) })
		}
		r.waiting[done] = append(r.waiting[done], p)
	}
}

// wait waits for the goroutines of add.
func (r *replies) wait() { r.running.Wait() }

// respond sends the outcomes of the parts that wait for done once it is closed, or at once if it is nil.
func (r *replies) respond(ctx context.Context, done <-chan struct{}) {
	if done != nil {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
	select {
	case r.unsent <- struct{}{}:
		defer func() { <-r.unsent }()
	case <-ctx.Done():
		return
	}
	r.mu.Lock()
	parts := r.waiting[done]
	delete(r.waiting, done)
	r.mu.Unlock()
	outcomes := parts[0].outcomes()
	for _, p := range parts[1:] {
		outcomes = append(outcomes, p.outcomes()...)
	}
	for _, response := range inMessages(outcomes) {
		if r.send(response) != nil {
			return // the stream has ended, as Receive will report
		}
	}
}

// inMessages packs outcomes into messages of up to the size of a log entry, because
// exceeding the limit of a message would break the stream.
func inMessages(outcomes []*peerv1.Outcome) []*peerv1.ProposeResponse {
	var messages []*peerv1.ProposeResponse
	from, size := 0, 0
	for i, outcome := range outcomes {
		if size += len(outcome.GetResult()); size > leader.MaxBatchBytes && i > from {
			messages = append(messages, &peerv1.ProposeResponse{Outcomes: outcomes[from:i]})
			from, size = i, len(outcome.GetResult())
		}
	}
	return append(messages, &peerv1.ProposeResponse{Outcomes: outcomes[from:]})
}
