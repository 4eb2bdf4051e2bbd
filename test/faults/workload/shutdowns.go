package workload

import (
	"context"
	"errors"
	"sync"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	shutdownRounds   = 1.5 // per second
	shutdownSessions = 40
)

// shutdowns: many sessions of one client wait for a hold that they cannot get, and then the
// program shuts down: it cancels the waits and closes the client. No wait may succeed.
func shutdowns(l *Load) finish {
	l.spawn(history.Shutdowns, mix{clients: 2, rate: shutdownRounds}, func(c *client) {
		c.contest(recipes[c.rand.IntN(len(recipes))], (*contest).shutDown)
	})
	return nil
}

func (t *contest) shutDown() error {
	acquire := t.recipe.acquire
	if t.recipe.rival == nil {
		acquire = enterBarrier(shutdownSessions + 1)
	} else if _, err := t.rival(); err != nil {
		return err
	}
	where := t.routeAs(t.recipe.user)
	sdk, err := t.load.pool.ownSDK(where, t.load.pool.endpoints(where), conclave.WithRequestTimeout(handshakeTimeout))
	if err != nil {
		return err
	}
	defer func() { _ = sdk.Close() }()
	sessions, err := openSessions(t.ctx, sdk)
	if err != nil {
		return err
	}
	waiting, cancel := context.WithCancel(t.load.life)
	defer cancel()
	var waiters []*contender
	for _, s := range sessions {
		waiters = append(waiters, t.contend(waiting, s, acquire, t.recipe.exclusive))
	}
	t.rest(t.between(10*time.Millisecond, 300*time.Millisecond))

	r := t.begin(history.ClientClosed)
	r.Value = t.recipe.name
	switch t.rand.IntN(6) {
	case 0: // Close alone ends the waits
	case 1: // Close interrupts the withdrawals
		cancel()
		t.rest(t.between(0, 20*time.Millisecond))
	default:
		cancel()
	}
	err = sdk.Close()
	for _, k := range waiters {
		if <-k.acquired; k.err == nil && t.recipe.rival == nil {
			t.complain("the barrier %q opened although a party was missing", t.name)
		}
	}
	t.read(&r, err)
	return err
}

// openSessions opens sessions that end with their client.
func openSessions(ctx context.Context, sdk *conclave.Client) ([]*conclave.Session, error) {
	sessions, errs := make([]*conclave.Session, shutdownSessions), make([]error, shutdownSessions)
	var opening sync.WaitGroup
	for i := range sessions {
		opening.Go(func() { sessions[i], errs[i] = sdk.NewSession(ctx, conclave.WithTTL(contestTTL)) })
	}
	opening.Wait()
	return sessions, errors.Join(errs...)
}
