package peers

import (
	"sync"

	"github.com/conclavehq/conclave/cluster/leader"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// forwardLanes divides commands between two streams to a peer. A flood fills the buffers of its stream in
// both directions, where nothing can pass it. So a namespace with a log entry's worth of commands in
// progress uses the second stream, and the first stays short.
type forwardLanes struct {
	quiet, busy *forwarder

	mu sync.Mutex
	// open has the commands in progress by namespace.
	open map[uint32]forwardLoad
}

// forwardLoad is a number of commands and their size.
type forwardLoad struct{ commands, bytes int }

func newForwardLanes(quiet, busy *forwarder) *forwardLanes {
	return &forwardLanes{quiet: quiet, busy: busy, open: make(map[uint32]forwardLoad)}
}

// choose returns the stream for commands that are forwarded together, and a function to call when they
// have ended. They count for the namespace of the first.
func (l *forwardLanes) choose(proposals []Proposal) (_ *forwarder, done func()) {
	namespace, bytes := uint32(0), 0
	for i, p := range proposals {
		if bytes += len(p.Command); i == 0 {
			namespace = entry.NamespaceOf(p.Command)
		}
	}
	done = func() { l.add(namespace, -len(proposals), -bytes) }
	if own := l.add(namespace, len(proposals), bytes); own.commands > leader.MaxBatchOps || own.bytes > leader.MaxBatchBytes {
		return l.busy, done
	}
	return l.quiet, done
}

// add changes a namespace's load and returns it.
func (l *forwardLanes) add(namespace uint32, commands, bytes int) forwardLoad {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := forwardLoad{l.open[namespace].commands + commands, l.open[namespace].bytes + bytes}
	if own.commands == 0 {
		delete(l.open, namespace)
	} else {
		l.open[namespace] = own
	}
	return own
}
