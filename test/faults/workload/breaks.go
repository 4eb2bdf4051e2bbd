package workload

import (
	"context"
	"net/http"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	breakRounds = 4 // per second
	// breakHold is how long a victim keeps a broken hold unless the SDK ends it: longer than
	// its successor waits.
	breakHold = contestTTL + 500*time.Millisecond
)

// situation is the state of a victim when its hold is broken.
type situation int

const (
	connected          situation = iota
	withoutLossStream            // calls work, but the loss stream never opens
	holderDisconnected           // after it received the grant
	waiterDisconnected           // while it waited, before the grant
	responseLost                 // its request arrived, but the response did not
	situations
)

// breaks: an administrator breaks the holds of every recipe in every situation, and tries their
// tokens before and after. A rival waits to take over, while the victim keeps its hold as long as it can.
func breaks(l *Load) finish {
	for i, c := range l.hire(history.Breaks, mix{clients: len(recipes), rate: breakRounds}) {
		l.clients.Go(func() {
			for round := c.rand.IntN(int(situations)); c.next(); round++ {
				c.etcdPort = len(l.cfg.EtcdEndpoints) > 0 && !c.etcdPort // of the victim and the rival
				c.contest(recipes[i], func(t *contest) error { return t.breakHold(situation(round) % situations) })
			}
		})
	}
	return nil
}

func (t *contest) breakHold(in situation) error {
	link, session, err := t.victim(in)
	if err != nil {
		return err
	}
	defer link.set(passing)
	victim, err := t.arrange(in, link, session)
	if err != nil {
		return err
	}
	found, err := t.find()
	if err != nil {
		return err
	}
	t.fencedWrite(found)
	r := t.begin(history.GrantBroken)
	r.Grant = t.grantOf(found.token)
	err = found.breakIt(t.ctx)
	if t.changed(&r, err); err != nil {
		return err
	}
	link.set(passing)
	holding, cancel := context.WithTimeout(t.load.life, breakHold)
	defer cancel()
	t.fencedWrite(found)
	if t.recipe.rival != nil && t.recipe.offer == nil { // a canceled job has no successor
		if _, err = t.rival(); err == nil {
			t.fencedWrite(found)
		}
	}
	select {
	case <-victim.done:
	case <-holding.Done():
	}
	return err
}

// victim opens a session of a new client, which reaches the nodes through a relay.
func (t *contest) victim(in situation) (*relay, *conclave.Session, error) {
	pool, where := t.load.pool, t.routeAs(t.recipe.user)
	link, err := newRelay(t.load.life, pool.endpoints(where), t.load.cfg.Dial)
	if err != nil {
		return nil, nil, err
	}
	t.atEnd(link.close)
	opts := []conclave.Option{conclave.WithRequestTimeout(handshakeTimeout), conclave.WithFixedEndpoints()}
	if in == withoutLossStream {
		opts = append(opts, conclave.WithHTTPClient(&http.Client{Transport: noLossStream{pool.newTransport()}}))
	}
	t.rand.Shuffle(len(link.urls), func(i, j int) { link.urls[i], link.urls[j] = link.urls[j], link.urls[i] })
	sdk, err := pool.ownSDK(where, link.urls, opts...)
	if err != nil {
		return nil, nil, err
	}
	t.atEnd(func() { _ = sdk.Close() })
	session, err := t.session(sdk)
	if err != nil || in != responseLost && t.chance(3) {
		return link, session, err
	}
	// An earlier hold has opened the session's loss stream and the client's connections.
	earlier := t.name + "/earlier"
	if err := t.offer(earlier); err != nil {
		return nil, nil, err
	}
	g, err := t.recipe.acquire(t.ctx, session, earlier)
	if err != nil {
		return nil, nil, err
	}
	return link, session, g.release(t.ctx)
}

// arrange brings the victim into a situation in which the service grants it the hold.
func (t *contest) arrange(in situation, link *relay, session *conclave.Session) (*contender, error) {
	start := func() *contender { return t.contend(t.load.life, session, t.recipe.acquire, t.recipe.exclusive) }
	switch {
	case in == responseLost:
		link.set(droppingResponses)
		return start(), nil
	case in == waiterDisconnected && t.recipe.rival != nil:
		rival, err := t.rival()
		if err != nil {
			return nil, err
		}
		victim := start()
		t.rest(t.between(100*time.Millisecond, 300*time.Millisecond))
		link.set(disconnected)
		rival.stop()
		return victim, rival.grant.release(t.ctx)
	}
	victim := start()
	if err := t.holds(victim); err != nil {
		return nil, err
	}
	t.rest(t.between(0, 100*time.Millisecond))
	if in == holderDisconnected || in == waiterDisconnected {
		link.set(disconnected)
	}
	return victim, nil
}

// find waits until the administrator sees a grant.
func (t *contest) find() (*target, error) {
	ctx, cancel := context.WithTimeout(t.ctx, contestTTL) // a disconnected session lasts no longer
	defer cancel()
	for {
		found, err := t.recipe.find(ctx, t.sdk, t.name)
		if found != nil || err != nil {
			return found, err
		}
		if !pause.For(ctx, 30*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
}

// fencedWrite writes a key with a hold as the guard.
func (t *contest) fencedWrite(hold *target) {
	if hold.guard == nil {
		return
	}
	r := t.begin(history.GuardedWrite)
	r.Grant, r.Then = t.grantOf(hold.token), []history.Op{put("under/breaks/"+t.recipe.name, t.load.value())}
	ctx, cancel := t.deadline()
	defer cancel()
	res, err := t.sdk.Txn().If(hold.guard).Then(opsOf(r.Then)...).Commit(ctx)
	if err == nil {
		answer(&r, res)
	}
	t.changed(&r, err)
}
