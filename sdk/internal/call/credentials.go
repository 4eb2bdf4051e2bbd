package call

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
	// MinLoginTimeout leaves time for a costly password hash if the request timeout is short.
	MinLoginTimeout = 10 * time.Second
	// MaxRejections is how many tokens a node may reject in quick succession before the request
	// fails: the nodes then disagree about keys or the time.
	MaxRejections = 5
)

// Credentials are the client's user and password or its ID token file, and the state of its logins.
type Credentials struct {
	Name, Password string
	idTokenFile    string
	// greeted is set once requests need not wait for the first login.
	greeted atomic.Bool
	// logins counts the tokens that the client has had.
	logins atomic.Int64
	// refresh holds the time at which the latest token should be replaced, until RefreshTokens takes it.
	refresh chan time.Time

	mu sync.Mutex // protects the fields below; requests with a valid token never take it
	// pending has the logins in progress. There is one per node, so that an unresponsive node
	// does not delay the requests that have failed over.
	pending map[*Node]*login
	// rejection is the error of the last login if the credentials were wrong. backoff then
	// delays the next one.
	rejection error
	backoff   Backoff
}

// login is one login request, shared by all requests that need a token.
type login struct {
	done chan struct{}
	err  error // set before done is closed
}

// NewPassword returns the credentials of a user.
func NewPassword(name, password string) *Credentials {
	return &Credentials{Name: name, Password: password, pending: make(map[*Node]*login), refresh: make(chan time.Time, 1)}
}

// adoptLogin takes the token of another client. The client logs in by itself once a node rejects it.
func (c *Client) adoptLogin(other *Client) {
	if c.User != nil && other != nil && other.User.Count() > 0 {
		c.Connections.SetToken(other.Connections.Token())
		c.User.logins.Add(1)
		c.User.greeted.Store(true)
	}
}

// Count returns how often the client has logged in. u may be nil.
func (u *Credentials) Count() int64 {
	if u == nil {
		return 0
	}
	return u.logins.Load()
}

// CallNode makes one attempt of a unary call over one of a node's connections, and logs in if
// necessary.
func CallNode[Req, Res procedures.Message](ctx context.Context, c *Client, at *Node, via *connection.Services, timeout time.Duration,
	m procedures.Procedure[Req, Res], repeats bool, req Req,
) (res Res, err error) {
	err = c.Authenticated(ctx, at, timeout, func() (err error) {
		res, err = connection.Call(ctx, timeout, via, m, repeats, req)
		return err
	})
	return res, err
}

// Authenticated calls send, which sends one request to a node. If the node wants a new token,
// it logs in, waiting for at most timeout, and calls send again. Every request of the client
// goes through it.
func (c *Client) Authenticated(ctx context.Context, at *Node, timeout time.Duration, send func() error) error {
	u := c.User
	if u == nil {
		return send()
	}
	deadline, limited := ctx.Deadline()
	limited = limited && timeout < time.Until(deadline) // the caller keeps time for other nodes
	if err := c.greet(ctx, at, timeout); err != nil {
		return err
	}
	for rejections := (Backoff{}); ; {
		logins, sent := u.Count(), time.Now()
		err := send()
		if err == nil {
			return nil
		}
		if !WantsLogin(fault.From(err), logins) {
			return err
		}
		if time.Since(sent) > BackoffLast {
			rejections.Reset() // a wait, whose token was revoked later
		}
		if at.hinted && rejections.Failures > 0 {
			// Another node issued the new token, and their clocks or keys may differ. The caller fails over.
			return c.Errors.Of(fault.NoResponse("the node rejects the tokens of the client's endpoints", connection.ErrUnsent))
		}
		if rejections.Failures == MaxRejections {
			return err
		}
		c.Log.Debug("logging in", "endpoint", at.URL, "error", err)
		if wait := rejections.Next(1); wait > 0 && !pause.For(ctx, wait) {
			return c.loginTimedOut()
		}
		if limited {
			timeout = min(timeout, time.Until(deadline)/2)
		}
		if err := c.LogIn(ctx, at, timeout, logins); err != nil {
			return err
		}
	}
}

// WantsLogin reports whether a login may cure the error of a request that was sent after so many logins.
func WantsLogin(e fault.Info, logins int64) bool {
	// Without a token, the node takes the client for the user in its certificate.
	return e.Reason == fault.Unauthenticated || logins == 0 && e.Reason == fault.PermissionDenied
}

// greet logs in before the client's first requests, so that no node has to reject and audit
// them. Unless the credentials are wrong, the request is sent even if the login fails: it may
// need neither a token nor a quorum.
func (c *Client) greet(ctx context.Context, at *Node, timeout time.Duration) error {
	if c.User.greeted.Load() {
		return nil
	}
	timeout /= 2 // the request follows with its own timeout, and other nodes need time after that
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	if err := c.LogIn(ctx, at, timeout, 0); fault.Is(err, fault.Unauthenticated) {
		return err
	}
	return nil
}

// LogIn waits until the client has had more than since tokens, or a node responds that it issues
// none. The login continues after ctx or timeout ends the wait, for the caller's next attempt.
func (c *Client) LogIn(ctx context.Context, at *Node, timeout time.Duration, since int64) error {
	if c.Endpoints.find(at.URL) == nil {
		at = c.Endpoints.configured() // the password goes only to the client's own endpoints
	}
	u := c.User
	u.mu.Lock()
	if u.Count() != since {
		u.mu.Unlock()
		return nil
	}
	l, rejection := u.pending[at], u.rejection
	if l == nil {
		l = &login{done: make(chan struct{})}
		var delay time.Duration
		if rejection != nil {
			delay = u.backoff.Next(0)
		}
		if !c.Start(func() { c.runLogin(at, l, delay) }) {
			u.mu.Unlock()
			return c.Errors.New(fault.Closed, "the client is closed")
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
	return c.loginTimedOut()
}

func (c *Client) loginTimedOut() error {
	return c.Errors.Of(fault.NoResponse("the login timed out; it needs a quorum", connection.ErrUnsent))
}

// runLogin sends a login after a delay, and publishes its result.
func (c *Client) runLogin(at *Node, l *login, delay time.Duration) {
	u := c.User
	pause.For(c.Ctx, delay)
	var res *conclavev1.LoginResponse
	req, err := u.request(c.Errors)
	if err == nil {
		// A separate request, because a pipeline that it opened would have no valid token.
		res, err = connection.CallAlone(c.Ctx, max(c.RequestTimeout, MinLoginTimeout), at.Quick, procedures.Login, req)
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	defer close(l.done)
	delete(u.pending, at)
	u.rejection = nil
	if err == nil {
		c.Connections.SetToken(res.GetToken())
		u.logins.Add(1)
		u.scheduleRefresh(res)
		u.backoff.Reset()
		u.greeted.Store(true)
		return
	}
	e := fault.From(err)
	switch {
	case e.Reason == fault.Unauthenticated:
		l.err = c.Errors.Of(e)
		u.rejection = l.err
		return
	case e.Reason == fault.AuthDisabled, e.UnknownCall:
	case e.HadNoEffect():
		l.err = c.Errors.Of(e)
	default: // whatever became of the login, the requests that wait for it were not sent
		l.err = c.Errors.Of(fault.NoResponse("cannot log in: "+c.Errors.Of(e).Error(), connection.ErrUnsent))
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
func (u *Credentials) scheduleRefresh(res *conclavev1.LoginResponse) {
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

// RefreshTokens logs in before each token expires, because a login can take longer than the grace period
// in which a presence stream must be replaced, and an issuer can be down. It ends with the client.
func (c *Client) RefreshTokens() {
	var due <-chan time.Time
	var half time.Duration
	for {
		select {
		case <-c.Ctx.Done():
			return
		case at := <-c.User.refresh:
			half = time.Until(at)
			due = time.After(half)
		case <-due:
			if c.User.IsIdentity() {
				c.refreshIdentity(2 * half)
			} else {
				c.refreshToken()
			}
		}
	}
}

func (c *Client) refreshToken() {
	for logins, failures := c.User.Count(), (Backoff{}); ; {
		err := c.LogIn(c.Ctx, c.Endpoints.configured(), c.RequestTimeout, logins)
		if err == nil {
			return
		}
		c.Log.Debug("cannot log in before the token expires", "error", err)
		if e := fault.From(err); !e.Retryable() || !pause.For(c.Ctx, max(failures.Next(0), e.RetryAfter)) {
			return
		}
	}
}
