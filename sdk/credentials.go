package conclave

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

const (
	// minLoginTimeout leaves time for a costly password hash if the request timeout is short.
	minLoginTimeout = 10 * time.Second
	// maxRejections is how many tokens a node may reject in quick succession before the request
	// fails: the nodes then disagree about keys or the time.
	maxRejections = 5
)

// credentials are the client's user and password or its ID token file, and the state of its logins.
type credentials struct {
	name, password string
	idTokenFile    string
	// greeted is set once requests need not wait for the first login.
	greeted atomic.Bool
	// logins counts the tokens that the client has had.
	logins atomic.Int64
	// refresh holds the time at which the latest token should be replaced, until refreshTokens takes it.
	refresh chan time.Time

	mu sync.Mutex // protects the fields below; requests with a valid token never take it
	// pending has the logins in progress. There is one per node, so that an unresponsive node
	// does not delay the requests that have failed over.
	pending map[*node]*login
	// rejection is the error of the last login if the credentials were wrong. backoff then
	// delays the next one.
	rejection error
	backoff   backoff
}

// login is one login request, shared by all requests that need a token.
type login struct {
	done chan struct{}
	err  error // set before done is closed
}

// newPassword returns the credentials of a user.
func newPassword(name, password string) *credentials {
	return &credentials{name: name, password: password, pending: make(map[*node]*login), refresh: make(chan time.Time, 1)}
}

// adoptLogin takes the token of another client. The client logs in by itself once a node rejects it.
func (c *caller) adoptLogin(other *caller) {
	if c.user != nil && other != nil && other.user.count() > 0 {
		c.connections.SetToken(other.connections.Token())
		c.user.logins.Add(1)
		c.user.greeted.Store(true)
	}
}

// count returns how often the client has logged in. u may be nil.
func (u *credentials) count() int64 {
	if u == nil {
		return 0
	}
	return u.logins.Load()
}

// callNode makes one attempt of a unary call over one of a node's connections, and logs in if
// necessary.
func callNode[Req, Res procedures.Message](ctx context.Context, c *caller, at *node, via *connection.Services, timeout time.Duration,
	m procedures.Procedure[Req, Res], repeats bool, req Req,
) (res Res, err error) {
	err = c.authenticated(ctx, at, timeout, func() (err error) {
		res, err = connection.Call(ctx, timeout, via, m, repeats, req)
		return err
	})
	return res, err
}

// authenticated calls send, which sends one request to a node. If the node wants a new token,
// it logs in, waiting for at most timeout, and calls send again. Every request of the client
// goes through it.
func (c *caller) authenticated(ctx context.Context, at *node, timeout time.Duration, send func() error) error {
	u := c.user
	if u == nil {
		return send()
	}
	deadline, limited := ctx.Deadline()
	limited = limited && timeout < time.Until(deadline) // the caller keeps time for other nodes
	if err := c.greet(ctx, at, timeout); err != nil {
		return err
	}
	for rejections := (backoff{}); ; {
		logins, sent := u.count(), time.Now()
		err := send()
		if err == nil {
			return nil
		}
		if !wantsLogin(fault.From(err), logins) {
			return err
		}
		if time.Since(sent) > backoffLast {
			rejections.reset() // a wait, whose token was revoked later
		}
		if at.hinted && rejections.failures > 0 {
			// Another node issued the new token, and their clocks or keys may differ. The caller fails over.
			return fault.NoResponse("the node rejects the tokens of the client's endpoints", connection.ErrUnsent).Err()
		}
		if rejections.failures == maxRejections {
			return err
		}
		c.log.Debug("logging in", "endpoint", at.url, "error", err)
		if wait := rejections.next(1); wait > 0 && !pause.For(ctx, wait) {
			return loginTimedOut()
		}
		if limited {
			timeout = min(timeout, time.Until(deadline)/2)
		}
		if err := c.logIn(ctx, at, timeout, logins); err != nil {
			return err
		}
	}
}

// wantsLogin reports whether a login may cure the error of a request that was sent after so many logins.
func wantsLogin(e fault.Info, logins int64) bool {
	// Without a token, the node takes the client for the user in its certificate.
	return e.Reason == fault.Unauthenticated || logins == 0 && e.Reason == fault.PermissionDenied
}

// greet logs in before the client's first requests, so that no node has to reject and audit
// them. Unless the credentials are wrong, the request is sent even if the login fails: it may
// need neither a token nor a quorum.
func (c *caller) greet(ctx context.Context, at *node, timeout time.Duration) error {
	if c.user.greeted.Load() {
		return nil
	}
	timeout /= 2 // the request follows with its own timeout, and other nodes need time after that
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	if err := c.logIn(ctx, at, timeout, 0); fault.Is(err, fault.Unauthenticated) {
		return err
	}
	return nil
}

// logIn waits until the client has had more than since tokens, or a node responds that it issues
// none. The login continues after ctx or timeout ends the wait, for the caller's next attempt.
func (c *caller) logIn(ctx context.Context, at *node, timeout time.Duration, since int64) error {
	if c.endpoints.find(at.url) == nil {
		at = c.endpoints.configured() // the password goes only to the client's own endpoints
	}
	u := c.user
	u.mu.Lock()
	if u.count() != since {
		u.mu.Unlock()
		return nil
	}
	l, rejection := u.pending[at], u.rejection
	if l == nil {
		l = &login{done: make(chan struct{})}
		var delay time.Duration
		if rejection != nil {
			delay = u.backoff.next(0)
		}
		if !c.start(func() { c.runLogin(at, l, delay) }) {
			u.mu.Unlock()
			return fault.New(fault.Closed, "the client is closed")
		}
		u.pending[at] = l
	}
	u.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case <-l.done:
		return l.err
	case <-ctx.Done():
	}
	if rejection != nil && ctx.Err() == context.DeadlineExceeded {
		return rejection
	}
	return loginTimedOut()
}

func loginTimedOut() error {
	return fault.NoResponse("the login timed out; it needs a quorum", connection.ErrUnsent).Err()
}

// runLogin sends a login after a delay, and publishes its result.
func (c *caller) runLogin(at *node, l *login, delay time.Duration) {
	u := c.user
	pause.For(c.ctx, delay)
	var res *conclavev1.LoginResponse
	req, err := u.request()
	if err == nil {
		// A separate request, because a pipeline that it opened would have no valid token.
		res, err = connection.CallAlone(c.ctx, max(c.requestTimeout, minLoginTimeout), at.quick, procedures.Login, req)
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	defer close(l.done)
	delete(u.pending, at)
	u.rejection = nil
	if err == nil {
		c.connections.SetToken(res.GetToken())
		u.logins.Add(1)
		u.scheduleRefresh(res)
		u.backoff.reset()
		u.greeted.Store(true)
		return
	}
	e := fault.From(err)
	switch {
	case e.Reason == fault.Unauthenticated:
		l.err = e.Err()
		u.rejection = l.err
		return
	case e.Reason == fault.AuthDisabled, e.UnknownCall:
	case e.HadNoEffect():
		l.err = e.Err()
	default: // whatever became of the login, the requests that wait for it were not sent
		l.err = fault.NoResponse("cannot log in: "+e.Err().Error(), connection.ErrUnsent).Err()
	}
	if !fault.NodeUnreachable(err) {
		u.greeted.Store(true)
	}
}

const (
	// minRefresh limits the rate of logins if tokens are short-lived.
	minRefresh = 250 * time.Millisecond
	// blindRefresh is the interval of logins if this machine's clock is so far ahead that new tokens seem expired.
	blindRefresh = time.Minute
)

// scheduleRefresh records that a new token should be replaced after half of its lifetime. It needs u.mu.
func (u *credentials) scheduleRefresh(res *conclavev1.LoginResponse) {
	after := blindRefresh
	if res.GetTtl() != nil {
		after = max(res.GetTtl().AsDuration()/2, minRefresh)
	} else if expires := res.GetExpires().AsTime(); time.Until(expires) > 0 {
		after = max(time.Until(expires.Truncate(time.Second))/2, minRefresh) // a token has whole seconds
	}
	select {
	case <-u.refresh:
	default:
	}
	u.refresh <- time.Now().Add(after)
}

// refreshTokens logs in before each token expires, because a login can take longer than the grace period
// in which a presence stream must be replaced, and an issuer can be down. It ends with the client.
func (c *caller) refreshTokens() {
	var due <-chan time.Time
	var half time.Duration
	for {
		select {
		case <-c.ctx.Done():
			return
		case at := <-c.user.refresh:
			half = time.Until(at)
			due = time.After(half)
		case <-due:
			if c.user.isIdentity() {
				c.refreshIdentity(2 * half)
			} else {
				c.refreshToken()
			}
		}
	}
}

func (c *caller) refreshToken() {
	for logins, failures := c.user.count(), (backoff{}); ; {
		err := c.logIn(c.ctx, c.endpoints.configured(), c.requestTimeout, logins)
		if err == nil {
			return
		}
		c.log.Debug("cannot log in before the token expires", "error", err)
		if e := fault.From(err); !e.Retryable() || !pause.For(c.ctx, max(failures.next(0), e.RetryAfter)) {
			return
		}
	}
}
