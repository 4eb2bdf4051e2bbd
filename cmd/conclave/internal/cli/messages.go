package cli

import (
	"io"
	"sync"
	"time"
)

const (
	// maxQueuedMessages is how many messages wait for a blocked standard error. Further ones are dropped.
	maxQueuedMessages = 256
	// messagePatience is how long a caller waits for its message, which keeps it in order with the
	// output of child processes.
	messagePatience = 100 * time.Millisecond
	// flushPatience is how long the program waits for its queued messages before it exits.
	flushPatience = 2 * time.Second
)

// messages writes lines to standard error. It is safe for concurrent use.
type messages struct {
	out io.Writer

	mu      sync.Mutex // protects the fields below
	queued  bool       // whether writes may outlast their callers
	waiting int
	last    chan struct{} // closed when the last queued line is written
}

func (m *messages) write(line string) {
	m.mu.Lock()
	if !m.queued {
		m.mu.Unlock()
		_, _ = io.WriteString(m.out, line) // there is nowhere to report a failure
		return
	}
	if m.waiting == maxQueuedMessages {
		m.mu.Unlock()
		return
	}
	previous, written, blocked := m.last, make(chan struct{}), m.waiting > 0
	m.last = written
	m.waiting++
	m.mu.Unlock()
	go func() {
		defer close(written)
		if previous != nil {
			<-previous
		}
		_, _ = io.WriteString(m.out, line)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.waiting--
	}()
	if !blocked {
		awaitWrite(written, messagePatience)
	}
}

func awaitWrite(written <-chan struct{}, patience time.Duration) {
	select {
	case <-written:
	case <-time.After(patience):
	}
}

// QueueMessages keeps a blocked standard error from blocking the callers of Notef, Logf and Warnf. A
// command that holds something must call it, so that it can always react to a loss or a signal.
func (a *App) QueueMessages() {
	a.messages.mu.Lock()
	defer a.messages.mu.Unlock()
	a.messages.queued = true
}

// FlushMessages waits briefly for queued messages to be written.
func (a *App) FlushMessages() {
	a.messages.mu.Lock()
	last := a.messages.last
	a.messages.mu.Unlock()
	if last != nil {
		awaitWrite(last, flushPatience)
	}
}
