package admission

import (
	"bytes"
	"maps"
	"regexp"
	"strings"
	"sync"
	"time"
)

// A handler fails if a limit rejects one of its requests, such as the enqueue of a child. That is no fault of
// its job, which must not die of it (guarantee Q23). Clients send the handler's error with the nack, so the
// leader recognizes its own rejection there. The attempt then does not count, and for a while the jobs of that
// client count as next steps, so that the backlog can drain.

// noEffect begins the message of each rejection, and lackOfSpace matches those of the limits on space.
const noEffect = "the request had no effect, because "

var lackOfSpace = regexp.MustCompile(noEffect + `(a node is (low on disk space|near its quota)|node \S+ is at its memory limit|namespace \S+ (uses \d+ bytes|is near its size quota))`)

const (
	// lackedSpace is the reason that is stored for such an attempt.
	lackedSpace = "a request of the handler was rejected for lack of space"
	// stepsPeriod outlasts the delay of the job.
	stepsPeriod = 2 * time.Minute
	// maxSteppers limits the clients that are remembered.
	maxSteppers = 1000
)

// spareAttempts marks the nacks of handlers that a limit has rejected.
func (b *batch) spareAttempts(c *candidate) (err error) {
	if !bytes.Contains(c.encoded, []byte(noEffect)) || b.gate.opts.Format() < reserveFormat {
		return nil
	}
	command, marked := c.decode(), false
	eachOperation(command, func(op operation) {
		if nack := op.GetNackJob(); !nack.GetNotFailed() && (lackOfSpace.MatchString(nack.GetReason()) || lackOfSpace.MatchString(nack.GetStack())) {
			nack.LackedSpace, nack.AtLimit, nack.Reason, nack.Stack, marked = true, true, lackedSpace, "", true
		}
	})
	if marked {
		b.gate.steppers.add(command.GetRequestId().GetClient())
		c.trimmed = true
		c.encoded, err = command.MarshalVT()
	}
	return err
}

// steppers has the clients whose new jobs count as next steps, and until when.
type steppers struct {
	mu    sync.Mutex
	until map[string]time.Time
}

func (s *steppers) add(client string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil {
		s.until = make(map[string]time.Time)
	}
	now := time.Now()
	maps.DeleteFunc(s.until, func(_ string, until time.Time) bool { return now.After(until) })
	if client != "" && len(s.until) < maxSteppers {
		s.until[strings.Clone(client)] = now.Add(stepsPeriod) // the name is part of the command's buffer
	}
}

func (s *steppers) has(client string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.until[client])
}
