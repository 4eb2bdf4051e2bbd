package conformance

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

func (r *rig) put(key string) conclave.Revision {
	revision, err := r.root.Put(r.brief(), key, "v")
	r.must(err)
	return revision
}

// sees requires that a watch reports exactly some keys next.
func (o *operation) sees(keys ...string) {
	for _, key := range keys {
		got := o.event("change").Key
		o.require(got == key, "the watch reported %q, want %q", got, key)
	}
}

// address returns the address of the only instance of "web", or "".
func (r *rig) address() string {
	for instance, err := range r.root.Instances(r.brief(), "web") {
		r.must(err)
		return instance.Address
	}
	return ""
}

// reconnect breaks all streams while write runs. The later responses of a method are modified.
func reconnect[M proto.Message](r *rig, method string, write func(), change func(M)) {
	r.Freeze()
	r.Handle(method, func(c *proxy.Call) { c.PassChanged(func(m proto.Message) { change(m.(M)) }) })
	write()
	r.Reset()
}

// streamCases are about watches and the registry.
var streamCases = map[string]func(*rig){
	"WatchResumes": func(r *rig) {
		watch := r.start("watch", fields{"key": "k/"})
		r.streaming("Watch")
		r.Freeze() // before the first event
		r.put("k/1")
		r.Reset()
		watch.sees("k/1")
		r.Freeze()
		r.put("k/2")
		r.put("other")
		r.Once("Watch", func(c *proxy.Call) {
			c.Reject(connect.CodeAborted, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_RESYNC})
		})
		r.Reset()
		r.put("k/3")
		watch.sees("k/2", "k/3")
	},

	"StreamsPauseWhenOverloaded": func(r *rig) {
		for _, s := range []struct{ op, method, event string }{
			{"observe", "ObserveElection", "leader"}, {"discover", "WatchInstances", "instances"},
		} {
			r.Once(s.method, overloaded)
			r.start(s.op, fields{"name": "n"}).event(s.event)
			calls := r.Calls(s.method)
			r.require(calls[1].Arrived.Sub(calls[0].Arrived) >= moment, "%s was retried after %v", s.method, calls[1].Arrived.Sub(calls[0].Arrived))
		}
		r.Once("Watch", overloaded)
		r.start("watch", fields{"key": "k/", "revision": r.put("k/1")}).sees("k/1")
	},

	// A large revision spans several responses, and the stream breaks between them.
	"WatchBreaksWithinARevision": func(r *rig) {
		var keys []string
		for i := range 40 {
			keys = append(keys, fmt.Sprintf("k/%03d%s", i, strings.Repeat("x", 100)))
			_, err := r.root.Put(r.brief(), keys[i], "v")
			r.must(err)
		}
		var puts []conclave.Op
		for _, key := range keys {
			puts = append(puts, conclave.OpPut(key, strings.Repeat("v", 30_000)))
		}
		res, err := r.root.Txn().Then(puts...).Commit(r.brief())
		r.must(err)
		r.Once("Watch", func(c *proxy.Call) { c.PassMessages(2) })
		watch := r.start("watch", fields{"key": "k/", "revision": res.Revision})
		watch.sees(keys...)
		r.put("k/last")
		watch.sees("k/last")
	},

	"WatchReportsCompaction": func(r *rig) {
		first := r.put("k/1")
		r.put("k/1")
		r.must(r.root.Compact(r.brief(), r.put("k/1")))
		_, err := r.root.CompareHashes(r.brief()) // waits until every replica has applied the compaction
		r.must(err)
		r.start("watch", fields{"key": "k/", "revision": first}).fails("COMPACTED")
	},

	"WatchInAnotherCluster": func(r *rig) {
		watch := r.start("watch", fields{"key": "k/"})
		r.streaming("Watch")
		// An ID of 0 identifies no history.
		reconnect(r, "Watch", func() { r.put("k/1") }, func(m *conclavev1.WatchResponse) { m.HistoryId = 0 })
		watch.sees("k/1")
		// This also detects IDs that were rounded to 53 bits.
		reconnect(r, "Watch", func() { r.put("k/2") }, func(m *conclavev1.WatchResponse) { m.HistoryId &^= 1 })
		watch.fails("CLUSTER_REPLACED")
		watch.never("change")
	},

	// The revisions of a recreated cluster start again.
	"ObserverInAnotherCluster": func(r *rig) {
		r.put("k")
		observe := r.start("observe", fields{"name": "e"})
		observe.event("leader")
		reconnect(r, "ObserveElection", func() {
			_, err := r.rival().Election("e").Campaign(r.brief(), "rival")
			r.must(err)
		}, func(m *conclavev1.ObserveElectionResponse) { m.Revision = 1 })
		r.require(observe.event("leader").Token != 0, "the observer reports no leader")
	},

	"DiscoveryInAnotherCluster": func(r *rig) {
		r.put("k")
		discover := r.start("discover", fields{"name": "web"})
		discover.event("instances")
		reconnect(r, "WatchInstances", func() {
			_, err := r.rival().Register(r.brief(), conclave.Instance{Service: "web", ID: "a", Address: "10.0.0.7:80"})
			r.must(err)
		}, func(m *conclavev1.WatchInstancesResponse) { m.Revision = 1 })
		r.require(slices.Equal(discover.event("instances").IDs, []string{"a"}), "the new instance is missing")
	},

	"Discovery": func(r *rig) {
		register := func(id string) *conclave.Registration {
			registration, err := r.rival().Register(r.brief(), conclave.Instance{Service: "web", ID: id, Address: "10.0.0.7:80"})
			r.must(err)
			return registration
		}
		first, discover := register("a"), r.start("discover", fields{"name": "web"})
		shows := func(ids ...string) {
			for !slices.Equal(discover.event("instances").IDs, ids) {
			}
		}
		shows("a")
		register("b")
		shows("a", "b")
		r.Freeze()
		r.must(first.Deregister(r.brief()))
		register("c")
		r.Reset()
		shows("b", "c")
	},

	"RegistrationReturnsAfterAnOutage": func(r *rig) {
		registration := r.start("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": ttl})
		registration.ok()
		r.require(r.address() == "10.0.0.7:80", "the instance is not registered")
		r.Freeze()
		r.until("the instance to expire", func() bool { return r.address() == "" })
		r.Reset()
		r.until("the new registration", func() bool { return r.address() != "" })
		r.do("release", fields{"of": registration})
		r.require(r.address() == "", "the instance is still registered")
	},

	"RegistrationEndsWhileItReturns": func(r *rig) {
		registration := r.start("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": ttl})
		registration.ok()
		r.Freeze()
		r.until("the instance to expire", func() bool { return r.address() == "" })
		r.Handle("RegisterInstance", unacknowledged)
		r.Reset()
		r.until("the new registration", func() bool { return r.address() != "" })
		r.do("release", fields{"of": registration})
		r.require(r.address() == "", "the instance is still registered")
	},

	"RegistrationSparesOthers": func(r *rig) {
		_, err := r.rival().Register(r.brief(), conclave.Instance{Service: "web", ID: "w1", Address: "10.0.0.8:80"})
		r.must(err)
		r.start("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": ttl})
		r.until("the request", func() bool { return len(r.Calls("RegisterInstance")) > 0 })
		r.elapse(time.Second)
		r.require(len(r.Calls("DeregisterInstance")) == 0 && r.address() == "10.0.0.8:80", "the client tried to replace another session's instance")
	},
}
