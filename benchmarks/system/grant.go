package system

import (
	"context"
	"fmt"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Grant is a kind of resource that passes on when its holder dies.
type Grant string

// The kinds of grants.
const (
	Lock     Grant = "lock"
	Term     Grant = "term"
	Job      Grant = "job"
	Instance Grant = "instance"
)

// Take waits for a grant, and keeps it as long as the session. A job's name is that of its queue.
func (g Grant) Take(ctx context.Context, s Session, name string) (err error) {
	worker, claims := s.(conclaveSession)
	member, registers := s.(registrant)
	switch {
	case g == Lock:
		_, err = s.Lock(ctx, name)
	case g == Term:
		_, err = s.Campaign(ctx, name)
	case g == Job && claims:
		_, err = worker.s.Worker(name).Claim(ctx, 1)
	case g == Instance && registers:
		err = member.register(ctx, name)
	default:
		err = fmt.Errorf("this system has no %s", g)
	}
	return err
}

// OpenSession begins a session. A grace period other than 0 is Conclave's release_on_disconnect.
func OpenSession(ctx context.Context, c Client, ttl, grace time.Duration) (Session, error) {
	sdk, ok := c.(conclaveClient)
	if !ok || grace == 0 {
		return c.Session(ctx, ttl)
	}
	session, err := sdk.c.NewSession(ctx, conclave.WithTTL(ttl), conclave.WithReleaseOnDisconnect(grace))
	return conclaveSession{session}, err
}

// CountLost returns how many of the sessions have ended.
func CountLost(sessions []Session) (lost int) {
	for _, s := range sessions {
		select {
		case <-s.Lost():
			lost++
		default:
		}
	}
	return lost
}

// PermitGrants lets the load's user take every Grant, if the cluster is Conclave with authentication.
func (c *Cluster) PermitGrants(ctx context.Context) error {
	p, ok := c.system.(Production)
	if !ok || p.System != (Conclave{}) {
		return nil
	}
	root, err := p.access("root")
	if err != nil {
		return err
	}
	admin, err := root.dial(ctx, p.System, withHTTPS(c.Endpoints()))
	if err != nil {
		return err
	}
	defer admin.Close()
	for _, thing := range []string{"mutex", "election", "queue", "service"} {
		if err := admin.(conclaveClient).c.GrantPermission(ctx, loadRole, conclave.Permission{Thing: thing, Rights: []string{"read", "write"}}); err != nil {
			return err
		}
	}
	return nil
}
