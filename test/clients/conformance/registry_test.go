package conformance

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// instances returns the instances of the service "web".
func (r *rig) instances() (all []conclave.Instance) {
	for instance, err := range r.root.Instances(r.brief(), "web") {
		r.must(err)
		all = append(all, instance)
	}
	return all
}

// awaitStatus waits until the instance with an ID has a status.
func (r *rig) awaitStatus(id string, status conclave.InstanceStatus) {
	r.until(id+" to be "+status.String(), func() bool {
		return slices.ContainsFunc(r.instances(), func(i conclave.Instance) bool { return i.ID == id && i.Status == status })
	})
}

// registerChecked makes the driver register "w1" with a check of an https server, which has a private CA.
func (r *rig) registerChecked(every time.Duration, health http.HandlerFunc) {
	r.registerCheckedFor(longTTL, every, health)
}

func (r *rig) registerCheckedFor(ttl, every time.Duration, health http.HandlerFunc) {
	server := httptest.NewTLSServer(health)
	r.t.Cleanup(server.Close)
	ca := filepath.Join(r.t.TempDir(), "ca.pem")
	r.must(os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	r.do("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": ttl, "check": server.URL, "ca": ca, "every_ms": every})
}

// serve makes root register an instance whose server responds with its ID, unless there is a handler.
func (r *rig) serve(id string, status conclave.InstanceStatus, handler http.HandlerFunc) *conclave.Registration {
	if handler == nil {
		handler = func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, id) }
	}
	server := httptest.NewServer(handler)
	r.t.Cleanup(server.Close)
	registration, err := r.rival().Register(r.brief(), conclave.Instance{Service: "web", ID: id, Address: server.Listener.Addr().String(), Status: status})
	r.must(err)
	return registration
}

// serveWarm registers six instances of a service, and makes the driver open several connections to each.
// poison handles the path /poison.
func (r *rig) serveWarm(service string, poison func(*http.Server)) {
	const instances = 6
	var used sync.Map
	session := r.rival()
	for i := range instances {
		server := httptest.NewUnstartedServer(nil)
		server.Config.Handler = http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
			if req.URL.Path == "/poison" {
				poison(server.Config)
			}
			used.Store(i, true)
			pause.For(req.Context(), 50*time.Millisecond) // so that requests overlap
		})
		server.Start()
		r.t.Cleanup(server.Close)
		_, err := session.Register(r.brief(), conclave.Instance{Service: service, ID: strconv.Itoa(i), Address: server.Listener.Addr().String()})
		r.must(err)
	}
	r.until("a connection to each instance", func() bool {
		var requests []*operation
		for range 4 * instances {
			requests = append(requests, r.start("request", fields{"name": service, "value": "GET", "key": "/"}))
		}
		for _, request := range requests {
			request.ok()
		}
		n := 0
		for range used.Range {
			n++
		}
		return n == instances
	})
}

func (r *rig) request(method string) *operation {
	return r.start("request", fields{"name": "web", "value": method, "key": "/"})
}

// requireOnly requires that an instance gets all requests.
func (r *rig) requireOnly(id string) {
	for range 10 {
		got := r.request("POST").ok().Value
		r.require(got == id, "%s got a request, want %s", got, id)
	}
}

// registerAgain makes the driver lose the session of an instance while the server keeps it, and returns the
// instance before and after the new registration.
func (r *rig) registerAgain() (before, after conclave.Instance) {
	r.do("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": ttl})
	before = r.instances()[0]
	r.Handle("RenewLease", func(c *proxy.Call) {
		if c.Request.(*conclavev1.RenewLeaseRequest).GetLeaseId() == int64(before.Lease) {
			unacknowledged(c)
		}
		c.Pass()
	})
	r.until("the new registration", func() bool {
		_, _ = r.root.RenewLease(r.brief(), before.Lease) // checked below
		for _, after = range r.instances() {
			return after.Lease != before.Lease
		}
		return false
	})
	_, err := r.root.GetLease(r.brief(), before.Lease)
	r.require(err == nil, "the lost session was not left to expire: %v", err)
	return before, after
}

var registryCases = map[string]func(*rig){
	// Promise G10.
	"RegistrationTakesOverItsInstance": func(r *rig) {
		before, after := r.registerAgain()
		r.require(after.Created == before.Created, "the instance was removed in between")
		_, err := r.root.RevokeLease(r.brief(), before.Lease, "")
		r.must(err)
		r.require(r.address() == "10.0.0.7:80", "the instance ended with its former session")
	},

	"RegistrationTakesOverAfterRejections": func(r *rig) {
		var attempts atomic.Int64
		r.Handle("RegisterInstance", func(c *proxy.Call) {
			if n := attempts.Add(1); n > 1 && n <= 11 {
				c.Reject(connect.CodeResourceExhausted, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_QUOTA_EXCEEDED})
				return
			}
			c.Pass()
		})
		before, after := r.registerAgain()
		r.require(after.Created == before.Created, "the instance was removed in between")
	},

	// Promise G7.
	"CheckSetsTheStatus": func(r *rig) {
		var code atomic.Int64
		code.Store(http.StatusServiceUnavailable)
		r.registerChecked(500*time.Millisecond, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(code.Load())) })
		first := r.Calls("RegisterInstance")[0].Request.(*conclavev1.RegisterInstanceRequest).GetInstance().GetStatus()
		r.require(first == conclavev1.InstanceStatus_INSTANCE_STATUS_STARTING, "registered as %v before any check", first)
		r.awaitStatus("w1", conclave.InstanceDown)
		code.Store(http.StatusNoContent)
		r.awaitStatus("w1", conclave.InstanceServing)
	},

	"OneHungCheckSetsDown": func(r *rig) {
		var hang atomic.Bool
		r.registerChecked(time.Second, func(_ http.ResponseWriter, req *http.Request) {
			if hang.Swap(false) {
				<-req.Context().Done()
			}
		})
		r.awaitStatus("w1", conclave.InstanceServing)
		hang.Store(true)
		r.until("the status down", func() bool {
			return slices.ContainsFunc(r.Calls("UpdateInstance"), func(c *proxy.Call) bool {
				return c.Request.(*conclavev1.UpdateInstanceRequest).GetStatus() == conclavev1.InstanceStatus_INSTANCE_STATUS_DOWN
			})
		})
		r.awaitStatus("w1", conclave.InstanceServing)
	},

	"RegistrationInTheBackground": func(r *rig) {
		r.Freeze()
		r.do("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": ttl, "background": true})
		r.require(r.address() == "", "registered during an outage")
		r.Reset()
		r.awaitStatus("w1", conclave.InstanceServing)
	},

	// Frequent logins with a wrong password would lock out the right one.
	"RegistrationPausesAfterBadCredentials": func(r *rig) {
		for _, method := range []string{"Login", "GrantLease"} {
			r.Handle(method, func(c *proxy.Call) {
				c.Reject(connect.CodeUnauthenticated, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_UNAUTHENTICATED})
			})
		}
		r.start("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": ttl, "background": true})
		attempts := func() int { return len(r.Calls("Login")) + len(r.Calls("GrantLease")) }
		r.until("the first attempt", func() bool { return attempts() > 0 })
		r.elapse(3 * time.Second)
		r.require(attempts() <= 2, "%d attempts in 3 s", attempts())
	},

	// The processes of a pre-fork server share an ID.
	"RegistrationWaitsForItsID": func(r *rig) {
		owner := r.serve("w1", conclave.InstanceServing, nil)
		registration := r.start("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": ttl, "background": true})
		registration.ok()
		r.until("three attempts", func() bool { return len(r.Calls("RegisterInstance")) >= 3 })
		attempts := r.Calls("RegisterInstance")
		r.require(attempts[2].Arrived.Sub(attempts[0].Arrived) > ttl/4, "the client does not pause")
		r.require(len(r.Calls("DeregisterInstance"))+len(r.Calls("RevokeLease")) == 0, "the client removes the instance, or needs a session for each attempt")
		r.must(owner.Deregister(r.brief()))
		r.until("the registration", func() bool { return r.address() == "10.0.0.7:80" })
		r.do("release", fields{"of": registration})
		r.require(r.address() == "", "the instance is still registered")
	},

	// Renewals report whether the instance has changed, so the client reads it only then.
	"UnchangedInstanceIsNotPolled": func(r *rig) {
		r.do("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": ttl})
		polls, since := 0, 0
		r.until("three renewals without a poll", func() bool {
			if now := r.Count("UpdateInstance"); now != polls {
				polls, since = now, r.Count("RenewLease")
			}
			return r.Count("RenewLease") >= since+3
		})
		_, err := r.root.UpdateInstance(r.brief(), "web", "w1", conclave.SetWeight(7))
		r.must(err)
		r.until("a poll after the change", func() bool { return r.Count("UpdateInstance") > polls })
	},

	// Promise G8.
	"BalancerUsesTheBestInstances": func(r *rig) {
		for _, status := range []conclave.InstanceStatus{conclave.InstanceStarting, conclave.InstanceDraining, conclave.InstanceDown, conclave.InstanceWarning} {
			r.serve(status.String(), status, nil)
		}
		r.must(r.serve("weightless", conclave.InstanceServing, nil).Update(r.brief(), conclave.SetWeight(0)))
		best := r.serve("serving", conclave.InstanceServing, nil)
		r.until("the first list", func() bool { return r.request("POST").response().Value == "serving" })
		r.requireOnly("serving")
		r.must(best.Drain(r.brief()))
		r.until("the drain", func() bool { return r.request("POST").ok().Value != "serving" })
		r.requireOnly(conclave.InstanceWarning.String())
		r.Freeze() // the last list stays in use
		r.requireOnly(conclave.InstanceWarning.String())
	},

	"BalancerSkipsAClosedPort": func(r *rig) {
		_, err := r.rival().Register(r.brief(), conclave.Instance{Service: "web", ID: "closed", Address: launch.Addresses(1)[0]})
		r.must(err)
		r.serve("open", conclave.InstanceWarning, nil)
		r.until("the first list", func() bool { return r.request("GET").response().Error == "" })
		r.requireOnly("open")
		// The balancer forgets the failure when the instance changes.
		_, err = r.root.UpdateInstance(r.brief(), "web", "closed", conclave.SetStatus(conclave.InstanceWarning))
		r.must(err)
		r.requireOnly("open")
	},

	// An HTTP library resends a request by itself if a reused connection fails. Those arrivals count, too.
	"BalancerCountsResendsOnWarmConnections": func(r *rig) {
		for service, crashes := range map[string]bool{"crashing": true, "aborting": false} {
			var arrived atomic.Int64
			r.serveWarm(service, func(server *http.Server) {
				if arrived.Add(1); crashes {
					_ = server.Close() // the case only needs its port to be closed
				}
				panic(http.ErrAbortHandler)
			})
			for _, c := range []struct {
				method string
				most   int64
			}{{"POST", 1}, {"GET", 3}} {
				r.start("request", fields{"name": service, "value": c.method, "key": "/poison"}).fails()
				got := arrived.Swap(0)
				r.require(got >= 1 && got <= c.most, "a %s arrived %d times at %s instances, want 1 to %d", c.method, got, service, c.most)
			}
		}
	},

	"BalancerResendsOnlyIdempotentRequests": func(r *rig) {
		var arrived atomic.Int64
		for _, id := range []string{"a", "b", "c", "d"} {
			r.serve(id, conclave.InstanceServing, func(http.ResponseWriter, *http.Request) {
				arrived.Add(1)
				panic(http.ErrAbortHandler)
			})
		}
		r.until("the first list", func() bool { r.request("GET").fails(); return arrived.Swap(0) == 3 })
		for method, want := range map[string]int64{"POST": 1, "GET": 3} {
			r.request(method).fails()
			got := arrived.Swap(0)
			r.require(got == want, "a %s arrived %d times, want %d", method, got, want)
		}
	},
}
