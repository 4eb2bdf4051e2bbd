package peers

import (
	"slices"
	"sync"

	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// forwardQueue has the calls that are not sent yet. As in the leader's queue, namespaces take turns with
// up to one log entry's worth each, and each keeps its order. It rejects nothing: the limits of the APIs
// bound it, and the leader decides. The zero value is empty.
type forwardQueue struct {
	calls map[uint32][]*forwardCall // by namespace
	// turns has the keys of calls, the next one first.
	turns []uint32
}

func (q *forwardQueue) add(call *forwardCall) {
	if q.calls == nil {
		q.calls = make(map[uint32][]*forwardCall)
	}
	namespace := entry.NamespaceOf(call.command)
	own, queued := q.calls[namespace]
	if !queued {
		q.turns = append(q.turns, namespace)
	}
	q.calls[namespace] = append(own, call)
}

// take removes the calls of one message, which is at most a log entry's worth or a single command.
func (q *forwardQueue) take() (taken []*forwardCall) {
	size := 0
	for len(q.turns) > 0 {
		namespace := q.turns[0]
		own, n := q.calls[namespace], 0
		for ; n < len(own) && len(taken) < leader.MaxBatchOps; n++ {
			if size += len(own[n].command); size > leader.MaxBatchBytes && len(taken) > 0 {
				break
			}
			taken = append(taken, own[n])
		}
		if n == 0 {
			break // it keeps its turn
		}
		q.turns = q.turns[1:]
		if n < len(own) {
			clear(own[:n])
			q.calls[namespace], q.turns = own[n:], append(q.turns, namespace)
			break
		}
		delete(q.calls, namespace)
	}
	return taken
}

// dropEnded removes the calls that have ended.
func (q *forwardQueue) dropEnded() {
	q.turns = slices.DeleteFunc(q.turns, func(namespace uint32) bool {
		q.calls[namespace] = slices.DeleteFunc(q.calls[namespace], func(call *forwardCall) bool { return call.ended })
		if len(q.calls[namespace]) > 0 {
			return false
		}
		delete(q.calls, namespace)
		return true
	})
}

// forwardStreams divides commands between two streams to a peer. A flood fills the buffers of its stream in
// both directions, where nothing can pass it. So a namespace with a log entry's worth of commands in
// progress uses the second stream, and the first stays short.
type forwardStreams struct {
	quiet, busy *forwarder

	mu sync.Mutex
	// open has the commands in progress by namespace.
	open map[uint32]forwardLoad
}

// forwardLoad is a number of commands and their size.
type forwardLoad struct{ commands, bytes int }

func newForwardStreams(quiet, busy *forwarder) *forwardStreams {
	return &forwardStreams{quiet: quiet, busy: busy, open: make(map[uint32]forwardLoad)}
}

// choose returns the stream for commands that are forwarded together, and a function to call when they
// have ended. They count for the namespace of the first.
func (s *forwardStreams) choose(proposals []Proposal) (_ *forwarder, done func()) {
	namespace, bytes := uint32(0), 0
	for i, p := range proposals {
		if bytes += len(p.Command); i == 0 {
			namespace = entry.NamespaceOf(p.Command)
		}
	}
	done = func() { s.add(namespace, -len(proposals), -bytes) }
	if own := s.add(namespace, len(proposals), bytes); own.commands > leader.MaxBatchOps || own.bytes > leader.MaxBatchBytes {
		return s.busy, done
	}
	return s.quiet, done
}

// add changes a namespace's load and returns it.
func (s *forwardStreams) add(namespace uint32, commands, bytes int) forwardLoad {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := forwardLoad{s.open[namespace].commands + commands, s.open[namespace].bytes + bytes}
	if own.commands == 0 {
		delete(s.open, namespace)
	} else {
		s.open[namespace] = own
	}
	return own
}
