package admission

import (
	"bytes"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// A backlog that has reached a limit cannot drain without the jobs that its handlers add, so these next steps may
// use the reserve (guarantee Q23). A transaction with an ack, or with a claim as its guard, is one. Otherwise a handler
// first fails with the rejection, and its client sends that error with the nack, where the leader recognizes it.
// For a while, next steps are then the jobs of that client, and those for the namespace's other queues that drain.

// noEffect begins the message of each rejection, and lackOfSpace matches those of the limits on space.
const noEffect = "the request had no effect, because "

var lackOfSpace = regexp.MustCompile(noEffect + `(a node is (low on disk space|near its quota)|node \S+ is at its memory limit|namespace \S+ (uses \d+ bytes|is near its size quota))`)

const (
	// lackedSpace is the reason that is stored for such an attempt.
	lackedSpace = "a request of the handler was rejected for lack of space"
	// stepsPeriod outlasts the first delays of the job.
	stepsPeriod = 10 * time.Minute
	// maxStalled limits the clients, namespaces and queues that are remembered.
	maxStalled = 1000
)

// markStalls marks the nacks of handlers that a limit has rejected.
func (b *batch) markStalls(c *candidate) (err error) {
	if !bytes.Contains(c.encoded, []byte(noEffect)) {
		return nil
	}
	command, marked := c.decode(), false
	eachOperation(command, func(op operation) {
		if nack := op.GetNackJob(); !nack.GetNotFailed() && (lackOfSpace.MatchString(nack.GetReason()) || lackOfSpace.MatchString(nack.GetStack())) {
			nack.LackedSpace, nack.AtLimit, nack.Reason, nack.Stack, marked = true, true, lackedSpace, "", true
			b.gate.stalls.add(command, nack.GetQueue())
		}
	})
	if marked {
		c.trimmed = true
		c.encoded, err = command.MarshalVT()
	}
	return err
}

// areNextSteps reports whether the jobs that a command may add count as next steps.
func (b *batch) areNextSteps(command *logv1.Command) bool {
	stalls, namespace, client := &b.gate.stalls, command.GetNamespaceId(), command.GetRequestId().GetClient()
	claims := slices.ContainsFunc(command.GetTxn().GetGuards(), func(g *logv1.Guard) bool { return g.GetClaim() != nil })
	acks, others := false, command.GetRunSchedule() == nil && stalls.has(stalled{namespace: namespace})
	eachOperation(command, func(op operation) {
		acks = acks || op.GetAckJob() != nil
		if job := op.GetEnqueue(); job != nil && others {
			others = !stalls.has(stalled{namespace: namespace, queue: job.GetQueue()}) && drains(b.queue(command, job.GetQueue()))
		}
	})
	return claims || acks || others || client != "" && stalls.has(stalled{namespace: namespace, client: client})
}

// drains reports whether a queue has a worker or no backlog. Otherwise its jobs would stay in the reserve. q may be nil.
func drains(q *queryv1.QueueStats) bool {
	return q.GetClaimed() > 0 || q.GetReady() == 0
}

// stalled is a namespace, or one of its queues or clients, in which a limit has rejected a handler.
type stalled struct {
	namespace     uint32
	queue, client string
}

// stalls has what is stalled, and until when.
type stalls struct {
	mu    sync.Mutex
	until map[stalled]time.Time
}

// add records the nack of a job of a queue. The names are cloned, because they are part of the command's buffer.
func (s *stalls) add(nack *logv1.Command, queue string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil {
		s.until = make(map[stalled]time.Time)
	}
	now, namespace := time.Now(), nack.GetNamespaceId()
	maps.DeleteFunc(s.until, func(_ stalled, until time.Time) bool { return now.After(until) })
	for _, key := range []stalled{
		{namespace: namespace, queue: strings.Clone(queue)},
		{namespace: namespace},
		{namespace: namespace, client: strings.Clone(nack.GetRequestId().GetClient())},
	} {
		if _, known := s.until[key]; !known && len(s.until) >= maxStalled {
			return
		}
		s.until[key] = now.Add(stepsPeriod)
	}
}

func (s *stalls) has(key stalled) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.until[key])
}
