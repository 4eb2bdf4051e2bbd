package conformance

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// backend is an instance of the service "web" that responds with its ID.
type backend struct {
	*conclave.Registration
	server *httptest.Server
	// While it is paused, it counts its requests in held, and does not respond.
	paused atomic.Bool
	held   atomic.Int64
}

// backend registers an instance in a session of root.
func (r *rig) backend(s *conclave.Session, instance conclave.Instance) *backend {
	b := &backend{}
	b.server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if b.paused.Load() {
			for b.held.Add(1); b.paused.Load() && req.Context().Err() == nil; {
				pause.For(req.Context(), 10*time.Millisecond)
			}
		}
		_, _ = io.WriteString(w, instance.ID)
	}))
	b.server.Start()
	r.t.Cleanup(func() { b.paused.Store(false); b.server.Close() })
	instance.Service, instance.Address = "web", b.server.Listener.Addr().String()
	var err error
	b.Registration, err = s.Register(r.brief(), instance)
	r.must(err)
	return b
}

// expire stops the renewals of a session, and waits until the service "web" has no instance.
func (r *rig) expire(s *conclave.Session) {
	s.Detach()
	r.until("the expiry", func() bool { return len(r.instances()) == 0 })
}

// reaches waits until a request reaches an instance. with has further fields of the request.
func (r *rig) reaches(id string, with fields) {
	r.until("a request at "+id, func() bool { return r.requestWith(with).response().Value == id })
}

func (r *rig) requestWith(with fields) *operation {
	all := fields{"name": "web", "value": "POST", "key": "/"}
	maps.Copy(all, with)
	return r.start("request", all)
}

// reachesOnly requires that some instances get all requests, and returns how many each has got.
func (r *rig) reachesOnly(requests int, with fields, ids ...string) map[string]int {
	counts := make(map[string]int)
	for range requests {
		got := r.requestWith(with).response()
		r.require(slices.Contains(ids, got.Value), "a request has reached %q, want %q: %s", got.Value, ids, got.Message)
		counts[got.Value]++
	}
	return counts
}

// synchronize returns once the driver's balancer has seen all changes so far. It leaves no instance behind.
func (r *rig) synchronize(with fields) {
	marker := r.backend(r.rival(), conclave.Instance{ID: "marker", Metadata: map[string]string{"version": "2"}})
	r.reaches("marker", with)
	r.must(marker.Deregister(r.brief()))
	r.until("the marker's removal", func() bool { return r.requestWith(with).response().Value != "marker" })
}

// reconnect breaks the balancer's watch, and waits for its next snapshot.
func (r *rig) reconnect() {
	before := len(r.Calls("WatchInstances"))
	r.Reset()
	r.until("a new watch", func() bool {
		return slices.ContainsFunc(r.Calls("WatchInstances")[before:], func(c *proxy.Call) bool { return c.Messages() > 0 })
	})
}

// pauseOne sends 100 requests a second, or fewer if the driver is slow, and pauses an instance.
func (r *rig) pauseOne(with fields) {
	s := r.rival()
	paused := r.backend(s, conclave.Instance{ID: "a", Zone: "near"})
	r.backend(s, conclave.Instance{ID: "b"})
	r.backend(s, conclave.Instance{ID: "c"})
	r.reaches("a", with)
	r.reachesOnly(40, with, "a", "b", "c")
	paused.paused.Store(true)
	for range 150 {
		next, held, request := time.Now().Add(10*time.Millisecond), paused.held.Load(), r.requestWith(with)
		for !request.ended() && paused.held.Load() == held && r.ctx.Err() == nil {
			r.elapse(time.Millisecond)
		}
		r.require(paused.held.Load() <= 10, "the paused instance has got more than 10 requests")
		r.elapse(time.Until(next))
	}
	r.t.Logf("the paused instance has got %d requests", paused.held.Load())
	paused.paused.Store(false)
	r.reaches("a", with)
}

// balancerCases are about promises G7 and G8.
var balancerCases = map[string]func(*rig){
	"Balancer/KeepsExpiredInstances": observing(func(r *rig) {
		lost := r.sessionOf(r.root, ttl)
		r.backend(lost, conclave.Instance{ID: "expired"})
		draining, down, left := r.backend(lost, conclave.Instance{ID: "draining"}), r.backend(lost, conclave.Instance{ID: "down"}), r.backend(lost, conclave.Instance{ID: "left"})
		closed := r.rival()
		r.backend(closed, conclave.Instance{ID: "closed"})
		r.reaches("closed", nil)
		r.must(draining.Drain(r.brief()))
		r.must(down.Update(r.brief(), conclave.SetStatus(conclave.InstanceDown)))
		r.must(left.Deregister(r.brief()))
		r.must(closed.Close(r.brief()))
		r.expire(lost)
		r.synchronize(nil)
		r.reachesOnly(15, nil, "expired")
		r.reconnect()
		r.reachesOnly(10, fields{"direct": true}, "expired")
		reports := func() int { return len(r.observed("conclave.service.lost web lost")) }
		r.until("the observer's report", func() bool { return reports() > 0 })
		r.require(reports() <= 2, "%d reports, want one before the marker at most, and one after it", reports())

		r.backend(r.rival(), conclave.Instance{ID: "listed", Status: conclave.InstanceWarning})
		r.reaches("listed", nil)
		r.reachesOnly(10, nil, "listed")
	}),

	"Balancer/LearnsOfExpiryFromASnapshot": func(r *rig) {
		lost := r.sessionOf(r.root, ttl)
		r.backend(lost, conclave.Instance{ID: "expired"})
		draining, left := r.backend(lost, conclave.Instance{ID: "draining"}), r.backend(lost, conclave.Instance{ID: "left"})
		r.reaches("left", nil)
		r.Freeze()
		r.must(draining.Drain(r.brief()))
		r.must(left.Deregister(r.brief()))
		r.expire(lost)
		r.reconnect()
		r.synchronize(nil)
		r.reachesOnly(15, nil, "expired")
	},

	"Balancer/DropsAnExpiredInstanceThatFails": func(r *rig) {
		lost := r.sessionOf(r.root, ttl)
		expired := r.backend(lost, conclave.Instance{ID: "expired"})
		r.reaches("expired", nil)
		r.expire(lost)
		r.synchronize(nil)
		expired.server.Close()
		r.request("GET").fails()
		listener, err := net.Listen("tcp", expired.Instance().Address)
		r.must(err)
		stranger := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}}
		stranger.Start()
		r.t.Cleanup(stranger.Close)
		r.reconnect()
		r.synchronize(nil)
		r.require(r.request("GET").response().Error != "", "a request has reached another process at the address")
	},

	// The proxy empties the list of expiries, as a node's restart does.
	"Balancer/KeepsExpiredInstancesAfterARestart": func(r *rig) {
		lost := r.sessionOf(r.root, ttl)
		r.backend(lost, conclave.Instance{ID: "expired"})
		r.backend(lost, conclave.Instance{ID: "returns"})
		reused := r.backend(lost, conclave.Instance{ID: "reused"}).Instance().Address
		r.reaches("reused", nil)
		r.expire(lost)
		r.synchronize(nil)
		r.Handle("WatchInstances", func(c *proxy.Call) {
			c.PassChanged(func(m proto.Message) { m.(*conclavev1.WatchInstancesResponse).Expired = nil })
		})
		r.Freeze()
		r.backend(r.rival(), conclave.Instance{ID: "returns", Status: conclave.InstanceStarting})
		_, err := r.rival().Register(r.brief(), conclave.Instance{Service: "web", ID: "successor", Address: reused, Status: conclave.InstanceStarting})
		r.must(err)
		r.reconnect()
		r.synchronize(nil)
		r.reachesOnly(15, nil, "expired")
	},

	// Nothing tells a slow endpoint from a paused instance, and no other instance is left.
	"Balancer/KeepsASlowExpiredInstance": func(r *rig) {
		lost := r.sessionOf(r.root, ttl)
		expired := r.backend(lost, conclave.Instance{ID: "expired"})
		r.reaches("expired", nil)
		r.expire(lost)
		r.synchronize(nil)
		expired.paused.Store(true)
		r.requestWith(fields{"timeout_ms": 6 * time.Second}).fails()
		expired.paused.Store(false)
		r.reachesOnly(3, nil, "expired")
	},

	// One successor registers before the expiry, and one after it. Neither is usable.
	"Balancer/DropsAReusedAddress": func(r *rig) {
		lost := r.sessionOf(r.root, ttl)
		early, late := r.backend(lost, conclave.Instance{ID: "early"}), r.backend(lost, conclave.Instance{ID: "late"})
		succeed := func(of *backend) {
			former := of.Instance()
			_, err := r.rival().Register(r.brief(), conclave.Instance{Service: "web", ID: "after-" + former.ID, Address: former.Address, Status: conclave.InstanceStarting})
			r.must(err)
		}
		r.reaches("late", nil)
		succeed(early)
		lost.Detach()
		r.until("the expiry", func() bool { return len(r.instances()) == 1 })
		succeed(late)
		r.synchronize(nil)
		r.require(r.request("GET").response().Error != "", "a request has reached a reused address")
	},

	"Balancer/ForgetsAnExpiredInstance": func(r *rig) {
		var told atomic.Int64
		r.Handle("WatchInstances", func(c *proxy.Call) {
			c.PassChanged(func(m proto.Message) {
				for _, expired := range m.(*conclavev1.WatchInstancesResponse).GetExpired() {
					told.CompareAndSwap(0, int64(expired.GetUsableFor().AsDuration()))
					expired.UsableFor = durationpb.New(time.Second)
				}
			})
		})
		lost := r.sessionOf(r.root, ttl)
		r.backend(lost, conclave.Instance{ID: "expired"})
		r.reaches("expired", nil)
		r.expire(lost)
		r.until("the end of its use", func() bool { return r.request("GET").response().Error != "" })
		r.require(time.Duration(told.Load()).Round(time.Minute) == 5*time.Minute, "the node allows %v", time.Duration(told.Load()))
	},

	"Balancer/LeavesAPausedInstance": func(r *rig) { r.pauseOne(nil) },
	"Balancer/LeavesAPausedZone":     func(r *rig) { r.pauseOne(fields{"zone": "near"}) },

	// The light instance is expected to get 40 requests. The bounds are more than five standard deviations away.
	"Balancer/KeepsWeights": func(r *rig) {
		s := r.rival()
		r.backend(s, conclave.Instance{ID: "heavy", Weight: 5})
		r.backend(s, conclave.Instance{ID: "light"})
		r.reaches("light", nil)
		light := r.reachesOnly(240, nil, "heavy", "light")["light"]
		r.require(light >= 10 && light <= 72, "a sixth of the weight has got %d of 240 requests", light)
	},

	"Balancer/PrefersItsZone": func(r *rig) {
		s, with := r.rival(), fields{"zone": "near"}
		near := r.backend(s, conclave.Instance{ID: "near", Zone: "near", Status: conclave.InstanceWarning})
		r.backend(s, conclave.Instance{ID: "far", Zone: "far", Weight: 100})
		r.reachesOnly(10, with, "near")
		r.reachesOnly(3, nil, "far")
		r.must(near.Drain(r.brief()))
		r.reaches("far", with)
	},

	// An instance that is not selected does not keep the balancer from using one that has expired.
	"Balancer/SelectsByMetadata": func(r *rig) {
		lost, with := r.sessionOf(r.root, ttl), fields{"where": "version=2"}
		r.backend(lost, conclave.Instance{ID: "new", Metadata: map[string]string{"version": "2", "other": "x"}})
		r.backend(lost, conclave.Instance{ID: "plain", Weight: 100})
		r.backend(r.rival(), conclave.Instance{ID: "old", Weight: 100, Metadata: map[string]string{"version": "1"}})
		r.reachesOnly(10, with, "new")
		lost.Detach()
		r.until("the expiry", func() bool { return len(r.instances()) == 1 })
		r.synchronize(with)
		r.reachesOnly(10, with, "new")
	},

	"CheckStoresItsError": func(r *rig) {
		var code, checks atomic.Int64
		code.Store(http.StatusServiceUnavailable)
		r.registerCheckedFor(ttl, 100*time.Millisecond, func(w http.ResponseWriter, _ *http.Request) {
			checks.Add(1)
			w.WriteHeader(int(code.Load()))
		})
		stores := func(status int) {
			r.until(fmt.Sprint("the error ", status), func() bool { return strings.Contains(r.instances()[0].CheckError, fmt.Sprint(status)) })
		}
		stores(http.StatusServiceUnavailable)
		code.Store(http.StatusTeapot)
		stores(http.StatusTeapot)
		r.elapse(ttl) // until the renewals report an unchanged instance
		code.Store(http.StatusGone)
		stores(http.StatusGone)
		began, updates, until := time.Now(), len(r.Calls("UpdateInstance")), checks.Load()+12
		r.until("more checks", func() bool { return checks.Load() >= until })
		updates = len(r.Calls("UpdateInstance")) - updates
		r.require(updates <= 2+int(time.Since(began)/(ttl/3)), "12 failed checks have caused %d updates", updates)
		code.Store(http.StatusOK)
		r.awaitStatus("w1", conclave.InstanceServing)
		r.require(r.instances()[0].CheckError == "", "a serving instance has the error %q", r.instances()[0].CheckError)
		for _, c := range r.Calls("WatchInstances") {
			r.require(c.Request.(*conclavev1.WatchInstancesRequest).GetId() == "w1", "an instance watches its whole service")
		}
	},

	// A node of 0.7.0 rejects the field in JSON.
	"CheckWorksIfItsErrorIsRejected": func(r *rig) {
		r.Handle("UpdateInstance", func(c *proxy.Call) {
			if c.Request.(*conclavev1.UpdateInstanceRequest).GetCheckError() != "" {
				c.Reject(connect.CodeInvalidArgument, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT})
				return
			}
			c.Pass()
		})
		r.registerChecked(200*time.Millisecond, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
		r.awaitStatus("w1", conclave.InstanceDown)
	},
}
