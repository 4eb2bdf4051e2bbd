package workload

import (
	"context"
	"fmt"
	"sync"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	// contestTTL is that of all sessions in a contest. It outlasts a short disconnection.
	contestTTL = 2 * time.Second
	// contestTimeout bounds the calls of a contest.
	contestTimeout = 8 * time.Second
	// sampleEvery is how often a holder checks its context.
	sampleEvery = 20 * time.Millisecond
)

// contest is one round of Breaks or Shutdowns: some sessions compete for a hold with a new
// name. Its client is the administrator.
type contest struct {
	*client
	recipe recipe
	name   string
	// ctx bounds the administrator's calls and the setup.
	ctx context.Context
	// cleanup runs in reverse order at the end.
	cleanup []func()
}

// contest runs one round, and cleans up after it.
func (c *client) contest(r recipe, round func(*contest) error) {
	ctx, cancel := context.WithTimeout(c.load.stopping, contestTimeout)
	defer cancel()
	t := &contest{client: c, recipe: r, name: fmt.Sprintf("%v/%s/%s", c.workload, r.name, c.load.value()), ctx: ctx}
	err := t.offer(t.name)
	if err == nil {
		err = round(t)
	}
	c.count(err)
	for i := len(t.cleanup) - 1; i >= 0; i-- {
		t.cleanup[i]()
	}
}

func (t *contest) atEnd(do func()) { t.cleanup = append(t.cleanup, do) }

func (t *contest) offer(name string) error {
	if t.recipe.offer == nil {
		return nil
	}
	return t.recipe.offer(t.ctx, t.sdk, name)
}

// session opens a session that is closed at the end.
func (t *contest) session(sdk *conclave.Client) (*conclave.Session, error) {
	s, err := sdk.NewSession(t.ctx, conclave.WithTTL(contestTTL))
	if err == nil {
		t.atEnd((&member{client: t.client, session: s}).leave)
	}
	return s, err
}

func (t *contest) grantOf(token conclave.Token) *history.Grant {
	return &history.Grant{Recipe: t.recipe.name, Name: t.name, Token: int64(token)}
}

// contender is a session that acquires a hold and keeps it until it is lost or stopped.
type contender struct {
	// acquired is closed when grant or err is set, and done when the hold is in the history.
	acquired, done chan struct{}
	grant          *grant
	err            error
	// stop cancels the wait or stops relying on the hold, and waits for done.
	stop func()
}

// contend starts a contender. ctx bounds only its wait.
func (t *contest) contend(ctx context.Context, s *conclave.Session, acquire acquireFunc, exclusive bool) *contender {
	ctx, cancel := context.WithCancel(ctx)
	stopped := make(chan struct{})
	k := &contender{acquired: make(chan struct{}), done: make(chan struct{})}
	k.stop = sync.OnceFunc(func() {
		cancel()
		close(stopped)
		<-k.done
	})
	t.atEnd(k.stop)
	own := *t.client // for the records of the goroutine
	go func() {
		defer close(k.done)
		k.grant, k.err = own.acquireOrComplain(ctx, s, t.name, acquire)
		r := own.begin(history.GrantHeld)
		close(k.acquired)
		if own.count(k.err); k.err != nil {
			return
		}
		r.Grant, r.Lease, r.TTL = t.grantOf(k.grant.token), int64(s.ID()), s.TTL()
		r.Grant.Exclusive = exclusive
		own.sample(k.grant.ctx, stopped, &r)
		own.load.history.Add(r)
	}()
	return k
}

// acquireOrComplain turns a panic of the SDK into a violation, so that the history survives.
func (c *client) acquireOrComplain(ctx context.Context, s *conclave.Session, name string, acquire acquireFunc) (_ *grant, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("acquiring %q panicked: %v", name, p)
			c.complain("%v", err)
		}
	}()
	return acquire(ctx, s, name)
}

// sample notes until when a hold's context is live. It reads the clock before the context, so
// no stall of this goroutine can make the hold appear longer than it was.
func (c *client) sample(hold context.Context, stopped <-chan struct{}, r *history.Record) {
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	r.Return = r.Call
	for last := false; ; {
		now := c.load.history.Now()
		if hold.Err() != nil {
			r.Reason = whyLost(hold)
			return
		}
		if r.Return, r.Succeeded = now, true; last {
			return
		}
		select {
		case <-tick.C:
		case <-stopped:
			last = true
		}
	}
}

// holds waits for the result of the acquisition.
func (t *contest) holds(k *contender) error {
	select {
	case <-k.acquired:
		return k.err
	case <-t.ctx.Done():
		return t.ctx.Err()
	}
}

// rival lets a session of another client acquire an exclusive hold.
func (t *contest) rival() (*contender, error) {
	sdk, err := t.as(t.recipe.user)
	if err != nil {
		return nil, err
	}
	s, err := t.session(sdk)
	if err != nil {
		return nil, err
	}
	k := t.contend(t.ctx, s, t.recipe.rival, true)
	return k, t.holds(k)
}
