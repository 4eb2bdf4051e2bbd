package conformance

import (
	"fmt"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// resumeWithin is how soon work resumes once the lost session's code has ended and the cluster is available.
const resumeWithin = 2 * time.Second

// abandonsAfterItsCode makes the client lose a session that the server keeps for most of another TTL. The code
// outlasts its time to stop.
func abandonsAfterItsCode(grant *grantKind) func(*rig) {
	return func(r *rig) {
		r.Handle("AbandonLease", func(c *proxy.Call) {
			_ = r.driver.mark("abandoned") // if the driver has exited, the case misses the event
			c.Pass()
		})
		s := cell{grant: grant, form: "plain"}.begin(r, fields{"linger_ms": time.Second})
		r.require(s.entered(), "the block was rejected")
		s.compete(s.markSuccessor)
		r.until("the successor to wait", func() bool { return grant.awaited(r) })
		r.Handle("RenewLease", unacknowledged)
		r.until("the code to end", func() bool { return s.happened("exit") })
		r.require(s.within(resumeWithin, "abandoned"), "the lost session was not abandoned")
		r.require(r.driver.position("exit", "") < r.driver.position("abandoned", ""), "the session was abandoned while its code was running")
		r.require(s.within(resumeWithin, "successor"), "the successor waits for the lost session")
		s.passedOn()
	}
}

// abandonCases are about promise R14.
var abandonCases = map[string]func(*rig){
	"Abandon/lock":       abandonsAfterItsCode(lockGrant),
	"Abandon/term":       abandonsAfterItsCode(termGrant),
	"Abandon/partitions": abandonsAfterItsCode(partitionsGrant),

	// The term has no block, so its code counts as running until the application resigns.
	"Abandon/AfterTheLastRelease": func(r *rig) {
		hold, term := r.lock(ttl), r.start("campaign", fields{"name": resource, "ttl_ms": ttl})
		term.ok()
		r.Handle("RenewLease", unacknowledged)
		r.Handle("AbandonLease", noQuorum)
		hold.event("lost")
		r.start("release", fields{"of": hold}).response()
		r.elapse(time.Second)
		r.require(len(r.Calls("AbandonLease")) == 0, "the session was abandoned under a term")
		r.start("release", fields{"of": term}).response()
		r.elapse(ttl)
		calls := len(r.Calls("AbandonLease"))
		r.until("the abandonment to be retried", func() bool { return len(r.Calls("AbandonLease")) > calls })
	},

	// The application closes a session, but the code under its lock continues.
	"Abandon/ClosedUnderABlock": func(r *rig) {
		s := cell{grant: lockGrant, form: "never"}.begin(r, fields{"ttl_ms": ttl})
		r.require(s.entered(), "the block was rejected")
		r.Handle("RenewLease", unacknowledged)
		r.until("the overrun", func() bool { return s.happened("logged") })
		r.do("close", fields{"of": s.operation})
		r.elapse(moment)
		r.require(len(r.Calls("AbandonLease")) == 0, "the session was abandoned while its code was running")
	},
}

// Promise R14: with the default TTL, leaders and members resume soon after a quorum has returned.
func TestResumeAfterAnOutage(t *testing.T) {
	testtier.Full(t)
	const defaultTTL = 10 * time.Second
	c, nodes := productionCluster(t)
	namespace := newNamespace(t, c)
	scenes := make(map[string]*scene)
	for _, client := range clients {
		r := newRig(t, c, namespace, client, client.driver(t))
		for _, grant := range []*grantKind{termGrant, partitionsGrant} {
			name := fmt.Sprint(client.name, "/", grant.name)
			failure := r.play(func(r *rig) {
				scenes[name] = cell{grant: grant, form: "plain"}.begin(r, fields{"name": name, "ttl_ms": defaultTTL})
				scenes[name].event("enter")
			})
			if failure != "" {
				t.Fatalf("%s: %s\n%s", name, failure, r.report())
			}
		}
	}
	root := c.dial(t, namespace)
	testtier.Timed(t)
	for _, node := range nodes.Nodes[1:] {
		node.Kill()
	}
	pause.For(t.Context(), defaultTTL+3*time.Second) // the outage
	testkit.Must(t, nodes.Nodes[1].Start())
	// Every attempt is new, so that no backoff hides the quorum's return.
	returned := make(chan time.Time, 1)
	testkit.Poll(time.Minute, func() bool {
		go func() {
			if _, err := root.Put(t.Context(), "probe", ""); err == nil {
				select {
				case returned <- time.Now():
				default:
				}
			}
		}()
		pause.For(t.Context(), 50*time.Millisecond)
		return len(returned) > 0
	})
	if len(returned) == 0 {
		t.Fatal("the quorum has not returned")
	}
	since := <-returned
	for name, s := range scenes {
		var took time.Duration
		if failure := s.rig.play(func(*rig) { took = s.event("enter").arrived.Sub(since) }); failure != "" {
			t.Fatalf("%s: %s\n%s", name, failure, s.report())
		}
		bound := resumeWithin
		if s.grant == partitionsGrant {
			bound += time.Second // a group waits that long for further members
		}
		if t.Logf("%s has resumed after %v", name, took); took > bound {
			t.Errorf("%s took more than %v", name, bound)
		}
	}
	testkit.Must(t, nodes.Nodes[2].Start())
}
