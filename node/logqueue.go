package node

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"time"
)

const (
	// logPatience is how long the code that logs waits for an output.
	logPatience = 100 * time.Millisecond
	// maxQueuedLog limits the bytes that wait for an output.
	maxQueuedLog = 1 << 20
)

var errOutputBlocks = errors.New("a write does not return")

// logQueue keeps a hung disk or a stalled reader of the log from stopping the node. While the output works, a
// line is written before Write returns, so that an exit or a crash loses none. zerolog's diode does not wait.
type logQueue struct {
	out io.Writer
	// report is told how many lines were dropped, once the output works again. It may call Write.
	report func(lines int)
	// failed, if set, is told at once why a line is dropped. It must not call Write.
	failed func(error)

	mu sync.Mutex
	// lines are the unwritten ones. A goroutine runs while there are any, and is writing the first.
	lines         []queuedLine
	size, dropped int
	// late is set from a timeout until the queue is empty. Nobody waits meanwhile.
	late bool
}

type queuedLine struct {
	text    []byte
	written chan struct{}
}

// Write implements io.Writer. It never fails.
func (q *logQueue) Write(text []byte) (int, error) {
	if written := q.add(text); written != nil {
		timeout := time.NewTimer(logPatience)
		defer timeout.Stop()
		select {
		case <-written:
		case <-timeout.C:
			q.mu.Lock()
			q.late = len(q.lines) > 0
			q.mu.Unlock()
		}
	}
	return len(text), nil
}

// add queues or drops a line. It returns what the caller is to wait for, or nil.
func (q *logQueue) add(text []byte) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.size >= maxQueuedLog {
		q.dropLocked(errOutputBlocks)
		return nil
	}
	line := queuedLine{bytes.Clone(text), make(chan struct{})}
	if q.lines, q.size = append(q.lines, line), q.size+len(text); len(q.lines) == 1 {
		go q.drain(line)
	}
	if q.late {
		return nil
	}
	return line.written
}

func (q *logQueue) dropLocked(cause error) {
	if q.dropped++; q.failed != nil {
		q.failed(cause)
	}
}

// drain writes the first line and all that follow.
func (q *logQueue) drain(line queuedLine) {
	for {
		_, err := q.out.Write(line.text)
		close(line.written)
		q.mu.Lock()
		if q.lines, q.size = q.lines[1:], q.size-len(line.text); err != nil {
			q.dropLocked(err)
		}
		if len(q.lines) > 0 {
			line = q.lines[0]
			q.mu.Unlock()
			continue
		}
		dropped := 0
		if q.lines, q.late = nil, false; err == nil {
			dropped, q.dropped = q.dropped, 0
		}
		q.mu.Unlock()
		if dropped > 0 {
			q.report(dropped)
		}
		return
	}
}
