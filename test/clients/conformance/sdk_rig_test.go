package conformance

import (
	"context"
	"errors"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// sdkCase is the name of all cases that runSDKCase runs. They may never call the proxy.
const sdkCase = "SDK"

// runSDKCase runs a case that calls the Go SDK itself, because no driver can express its calls.
func runSDKCase(t *testing.T, c *cluster, steps func(*rig)) {
	(&player{cluster: c, client: clients[0], start: clients[0].driver(t)}).run(t, sdkCase, steps)
}

func (r *rig) userFor(task profile.Task) profile.User {
	user, err := r.cluster.nodes.User(r.brief(), task)
	r.must(err)
	return user
}

func (r *rig) dialAs(user profile.User, urls []string) *conclave.Client {
	c, err := conclave.Dial(r.brief(), urls, append(r.cluster.nodes.DialOptions(user), conclave.WithNamespace(r.namespace))...)
	r.must(err)
	r.t.Cleanup(func() { _ = c.Close() }) // its sessions end with the cluster
	return c
}

// direct returns a client with the smallest role for a task, which bypasses the proxy.
func (r *rig) direct(port profile.Port, task profile.Task) *conclave.Client {
	return r.dialAs(r.userFor(task), r.cluster.nodes.Endpoints(port))
}

// streamless returns such a client behind the proxy, whose loss streams hang.
func (r *rig) streamless(task profile.Task) *conclave.Client {
	r.Handle("WatchLease", (*proxy.Call).Hang)
	return r.dialAs(r.userFor(task), r.URLs)
}

func (r *rig) sessionOf(c *conclave.Client, ttl time.Duration) *conclave.Session {
	s, err := c.NewSession(r.brief(), conclave.WithTTL(ttl))
	r.must(err)
	return s
}

// holdsUntil waits until a session's hold-until is after a time.
func (r *rig) holdsUntil(s *conclave.Session, limit time.Time) {
	r.until("a renewal", func() bool {
		r.must(context.Cause(s.Context()))
		return time.Now().Add(s.Remaining()).After(limit)
	})
}

// renewed waits for the next renewal of a session.
func (r *rig) renewed(s *conclave.Session) {
	r.holdsUntil(s, time.Now().Add(s.Remaining()+s.TTL()/10))
}

// lostByNextRenewal requires that a grant survives a renewal, but not the first one after end.
func (r *rig) lostByNextRenewal(s *conclave.Session, held context.Context, end func()) {
	r.renewed(s)
	r.must(context.Cause(held))
	end()
	r.holdsUntil(s, time.Now().Add(s.TTL()*9/10)) // only a renewal that was sent after the end reaches that
	r.require(errors.Is(context.Cause(held), conclave.ErrLost), "after a renewal, the lost grant's context has the cause %v", context.Cause(held))
}

func inBackground(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

// result waits for a call in the background.
func (r *rig) result(what string, call <-chan error) (err error) {
	select {
	case err = <-call:
	case <-r.brief().Done():
		r.require(false, "timed out waiting for %s", what)
	}
	return err
}

func errorOf[T any](_ T, err error) error { return err }
