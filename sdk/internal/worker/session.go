package worker

import (
	"sync"

	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// Client is what the workers of one client share, across its sessions.
type Client struct {
	calls *call.Client
	// stopping is the cause of a context whose grace period is over.
	stopping  error
	abandoned sync.Map // counts the abandoned handlers of each queue, in an *atomic.Int64
}

// NewClient returns the state of a client without workers.
func NewClient(calls *call.Client, stopping error) *Client {
	return &Client{calls: calls, stopping: stopping}
}

// Session has the claims of one lease.
type Session struct {
	*Client
	lease    *grant.Session
	keeper   claimKeeper
	requests claimRequests
	awaited  awaitedClaims
}

// Open returns the claims of a new lease, which are none.
func (c *Client) Open(lease *grant.Session) *Session {
	s := &Session{Client: c, lease: lease}
	s.keeper.session = s
	return s
}

// Worker returns the session's worker for a queue.
func (s *Session) Worker(queue string) *Worker { return &Worker{session: s, name: queue} }

// CheckDeadlines ends the claims whose time has passed, and resets the timers of the other claims.
func (s *Session) CheckDeadlines() {
	for _, j := range s.keeper.jobs() {
		j.deadline.Recheck()
		_ = j.ctx.Err() // checks the time limit
	}
}

// warnOfJob logs a failure that no caller gets as an error. It never blocks, and uses
// slog.Default if the client has no logger.
func (c *Client) warnOfJob(message, queue string, id uint64, err error) {
	c.calls.Warnings.Warn(message, "queue", queue, "job", id, "error", err)
}
