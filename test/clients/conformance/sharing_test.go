package conformance

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// fewConnections is enough for any number of waits and watches.
const fewConnections = 30

// startMany starts n requests.
func (r *rig) startMany(n int, op string, with func(i int) fields) (all []*operation) {
	for i := range n {
		all = append(all, r.start(op, with(i)))
	}
	return all
}

// lockMany makes the driver hold "m0", "m1" and so on, and requires that they have one session.
func (r *rig) lockMany(n int, ttl time.Duration) (holds []*operation) {
	for i := range n {
		holds = append(holds, r.acquired(fmt.Sprint("m", i), ttl))
	}
	r.require(r.Count("GrantLease") == 1, "%d locks have %d sessions", n, r.Count("GrantLease"))
	return holds
}

// connections returns the connections that have carried calls of some methods.
func (r *rig) connections(methods ...string) map[string]bool {
	used := make(map[string]bool)
	for _, method := range methods {
		for _, call := range r.Calls(method) {
			used[call.Connection()] = true
		}
	}
	return used
}

// openCalls counts the calls of a method that are in progress, or with delivered those streams that have begun.
func (r *rig) openCalls(method string, delivered bool) int {
	return len(slices.DeleteFunc(r.Calls(method), func(c *proxy.Call) bool { return !c.Open() || delivered && c.Messages() == 0 }))
}

// follows starts waits for the job with the deduplication ID "d".
func (r *rig) follows(n int) []*operation {
	return r.startMany(n, "follow", func(int) fields { return fields{"name": "q", "key": "d"} })
}

// limitDescriptors continues with a driver that can open only n files.
func (r *rig) limitDescriptors(n int) {
	unlimited := r.command
	r.spares, r.borrowed = nil, false
	r.command = func() *exec.Cmd {
		inner := unlimited()
		return commandIn(inner.Dir, append([]string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, n), "sh"}, inner.Args...)...)()
	}
	r.restart()
}

// sharingCases are about the connections and sessions that the callers of one client share.
var sharingCases = map[string]func(*rig){
	"Shared/FewConnections": func(r *rig) {
		const watchers, followers, waiters = 500, 400, 100
		r.enqueue(conclave.WithDedup("d"))
		rival := r.rival()
		for i := range waiters {
			_, err := rival.Mutex(fmt.Sprint("m", i)).Lock(r.brief())
			r.must(err)
		}
		start := r.put("other")
		watches := r.startMany(watchers, "watch", func(int) fields { return fields{"key": "k/", "revision": start} })
		r.until("all watches", func() bool { return len(r.Calls("Watch")) >= watchers })
		waits := slices.Concat(
			r.follows(followers),
			r.startMany(waiters, "lock", func(i int) fields { return fields{"name": fmt.Sprint("m", i), "ttl_ms": longTTL} }))
		r.until("all waits for the job", func() bool { return len(r.Calls("WaitJob")) >= 2*followers })
		for i := range waiters {
			r.waiters(fmt.Sprint("m", i), 1)
		}
		r.put("k/1")
		r.ackNext("")
		r.revoke(rival.ID())
		for _, watch := range watches {
			watch.sees("k/1")
		}
		for _, wait := range waits {
			wait.ok()
		}
		r.require(len(r.connections("")) <= fewConnections, "the client has used %d connections", len(r.connections("")))
	},

	"Shared/RenewalsHaveTheirOwnConnection": func(r *rig) {
		r.start("watch", fields{"key": "k/"})
		r.lock(ttl)
		r.enqueue()
		r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": ttl}).event("job")
		r.until("renewals", func() bool { return len(r.Calls("RenewLease")) > 0 && len(r.Calls("ExtendClaim")) > 0 })
		r.do("put", fields{"key": "k/1", "value": "v"})
		application := r.connections("Watch", "AcquireMutex", "ClaimJobs", "Put")
		for connection := range r.connections("RenewLease", "ExtendClaim") {
			r.require(!application[connection], "renewals share %s with the application", connection)
		}
	},

	// The stalled watch gets many times what a node sends ahead.
	"Shared/SlowWatch": func(r *rig) {
		const changes = 128
		hold := r.lock(ttl)
		stalled := r.start("watch", fields{"key": "k/", "linger_ms": longTTL})
		r.streaming("Watch")
		watch := r.start("watch", fields{"key": "k/"})
		r.until("both watches", func() bool { return r.openCalls("Watch", true) == 2 })
		for i := range changes {
			key := fmt.Sprint("k/", i)
			_, err := r.root.Put(r.brief(), key, strings.Repeat("v", 32<<10))
			r.must(err)
			watch.sees(key)
		}
		stalled.sees("k/0")
		r.elapse(ttl)
		r.do("put", fields{"key": "other", "value": "v"})
		r.require(hold.held() && r.mutex("m").Hold != nil, "the hold was lost")
		stalled.never("change")
		unread := slices.DeleteFunc(r.Calls("Watch"), func(c *proxy.Call) bool { return c.Messages() >= changes/2 })
		r.require(len(unread) > 0, "the client buffers all changes for a watch that is not read")
	},

	"Shared/CutConnection": func(r *rig) {
		hold := r.lock(longTTL)
		rival := r.take("busy")
		waiter := r.start("lock", fields{"name": "busy", "ttl_ms": longTTL})
		r.waiters("busy", 1)
		watch := r.start("watch", fields{"key": "k/"})
		r.streaming("Watch")
		arrived, _ := r.delay("AddCounter")
		add := r.start("add", fields{"name": "c"})
		r.await("the write", arrived)
		r.require(r.Calls("Watch")[0].Pipelined(), "the client uses no pipeline")
		r.Freeze()
		r.put("k/1")
		r.Reset()
		add.ok()
		r.counted(1)
		r.put("k/2")
		watch.sees("k/1", "k/2")
		r.require(r.mutex("busy").Waiting == 1 && hold.held(), "the wait or the hold has ended")
		r.must(rival.Unlock(r.brief()))
		waiter.ok()
	},

	// A load balancer is the only endpoint, and the node behind one connection no longer renews.
	"Shared/SilentConnection": func(r *rig) {
		r.restart("CONCLAVE_ENDPOINTS=" + r.URLs[0])
		ttl := r.failoverTTL()
		hold := r.lock(ttl)
		var silenced atomic.Pointer[proxy.Call]
		r.Handle("RenewLease", func(c *proxy.Call) {
			if silenced.CompareAndSwap(nil, c); c.Connection() == silenced.Load().Connection() {
				c.Hang()
			}
			c.Pass()
		})
		r.elapse(ttl + ttl/10)
		r.require(hold.held() && r.mutex("m").Hold != nil, "the hold was lost")
		// A new login also opens a connection, which can save the hold by chance.
		renewals := r.Calls("RenewLease")
		renewals = renewals[slices.Index(renewals, silenced.Load()):]
		r.require(renewals[1].Connection() != renewals[0].Connection(), "the retry used the silent connection")
	},

	// The same, but the first new connection reaches that node too. The next retry is due before its connecting times out.
	twoSilentConnections: func(r *rig) {
		const ttl = 10 * time.Second
		r.restart("CONCLAVE_ENDPOINTS=" + r.URLs[0])
		hold := r.lock(ttl)
		var silenced atomic.Pointer[proxy.Call]
		r.Handle("RenewLease", func(c *proxy.Call) {
			if silenced.CompareAndSwap(nil, c) {
				r.SilenceNextConnection()
			}
			if c.Connection() == silenced.Load().Connection() {
				c.Hang()
			}
			c.Pass()
		})
		r.elapse(ttl + ttl/10)
		r.require(hold.held() && r.mutex("m").Hold != nil, "the hold was lost")
	},

	// The same, but a second endpoint fails, so the renewal must return to the first.
	"Shared/SilentConnectionBesideADeadNode": func(r *rig) {
		r.restart("CONCLAVE_ENDPOINTS=" + r.URLs[0] + "," + r.URLs[1])
		ttl := r.failoverTTL()
		hold := r.lock(ttl)
		var silenced atomic.Pointer[proxy.Call]
		r.Handle("RenewLease", func(c *proxy.Call) {
			silenced.CompareAndSwap(nil, c)
			switch first := silenced.Load(); {
			case c.Connection() == first.Connection():
				c.Hang()
			case c.Node != first.Node:
				noQuorum(c)
			default:
				c.Pass()
			}
		})
		r.elapse(ttl + ttl/10)
		r.require(hold.held() && r.mutex("m").Hold != nil, "the hold was lost")
	},

	// Renewals show that their connection works, and nothing waits on the other one.
	"Shared/HolderPingsRarely": func(r *rig) {
		r.lock(10 * time.Second)
		r.elapse(7 * time.Second)
		r.require(r.Pings.Load() == 0, "the client has sent %d pings", r.Pings.Load())
	},

	// With one endpoint, the wait's connection is silent too. Otherwise the session would get a grant that nobody uses.
	"Shared/SilentConnectionOfAWait": func(r *rig) {
		r.restart("CONCLAVE_ENDPOINTS=" + r.URLs[0])
		first := r.take("m")
		arrived, _ := r.delay("AcquireMutex")
		lock := r.start("lock", fields{"name": "m", "ttl_ms": r.failoverTTL()})
		r.waiters("m", 1)
		r.require(r.Calls("AcquireMutex")[0].Pipelined(), "the wait is on a connection without pings")
		r.must(first.Unlock(r.brief()))
		r.await("the grant", arrived)
		r.Once("RenewLease", (*proxy.Call).Hang)
		lock.ok()
	},

	// The proxy has only HTTP/1.1, and passes no upgrade. Waits must not outlast its timeout, or block other calls.
	"Shared/Fallback": func(r *rig) {
		const followers, proxyTimeout = 150, 10 * time.Second
		r.OnlyHTTP1()
		r.restart()
		r.enqueue(conclave.WithDedup("d"))
		rival, hold := r.take("busy"), r.lock(3*ttl)
		watch := r.start("watch", fields{"key": "k/"})
		r.streaming("Watch")
		waits := append(r.follows(followers), r.start("lock", fields{"name": "busy", "ttl_ms": 3 * ttl}))
		r.waiters("busy", 1)
		r.until("a connection for each wait", func() bool { return r.openCalls("WaitJob", false) >= followers })
		r.put("k/1")
		watch.sees("k/1")
		r.do("release", fields{"of": r.acquired("free", 3*ttl)})
		position := r.mutex("busy").Waiters[0].Since
		r.until("the wait to be resent", func() bool { return len(r.Calls("AcquireMutex")) > 3 })
		for _, c := range slices.Concat(r.Calls("WaitJob"), r.Calls("AcquireMutex")) {
			r.require(!c.Open() || time.Since(c.Arrived) < proxyTimeout+2*time.Second, "%s has been silent since %v", c.Method, c.Arrived)
		}
		r.require(hold.held() && r.mutex("busy").Waiters[0].Since == position, "the hold or the position was lost")
		r.must(rival.Unlock(r.brief()))
		r.ackNext("")
		for _, wait := range waits {
			wait.ok()
		}
	},

	"Shared/FallbackLeavesDescriptors": func(r *rig) {
		const descriptors = 256
		r.OnlyHTTP1()
		r.limitDescriptors(descriptors)
		r.enqueue(conclave.WithDedup("d"))
		hold := r.lock(longTTL)
		waits := r.follows(descriptors / 4)
		r.until("the first waits", func() bool { return r.openCalls("WaitJob", false) >= descriptors/4 })
		for range descriptors/2 + 1 - len(waits) {
			calls := len(r.Calls("WaitJob"))
			waits = append(waits, r.follows(1)...)
			testkit.Poll(time.Second, func() bool { return len(r.Calls("WaitJob")) >= calls+2 || waits[len(waits)-1].ended() })
		}
		r.until("a wait to fail", func() bool { return slices.ContainsFunc(waits, (*operation).ended) })
		r.do("release", fields{"of": hold})
		r.ackNext("")
		for _, wait := range waits {
			m := wait.response()
			r.require(m.Error == "" || m.Error == "TOO_MANY" && strings.Contains(m.Message, "Upgrade"), "a wait has failed with %s: %s", m.Error, m.Message)
		}
	},

	// Without a pipeline, no ping finds the silence.
	"Shared/FallbackLeavesASilentNode": func(r *rig) {
		r.RejectPipelines()
		waitLeavesASilentNode(r)
	},

	"Shared/OneBrokenLock": func(r *rig) {
		holds := r.lockMany(10, longTTL)
		r.breakHold("m3")
		holds[3].event("lost")
		r.start("release", fields{"of": holds[3]}).fails()
		r.take("m3")
		again := r.start("lock", fields{"name": "m3", "ttl_ms": longTTL})
		r.waiters("m3", 1)
		again.never("")
		for i, hold := range holds {
			r.require(i == 3 || hold.held() && r.mutex(fmt.Sprint("m", i)).Hold != nil, "m%d was lost too", i)
		}
	},

	// Closing the session as idle would start the successor. The driver's hold has no block in Java.
	"Shared/BrokenLockKeepsItsSession": func(r *rig) {
		const idle = 6 * time.Second
		hold := r.enter(fields{"direct": true, "ttl_ms": longTTL})
		r.breakHold("m")
		r.elapse(idle)
		r.require(len(r.Calls("RevokeLease")) == 0, "the session was revoked before the release")
		r.start("release", fields{"of": hold}).fails()
		r.take("m")
		r.until("the idle session to be closed", func() bool { return len(r.Calls("RevokeLease")) > 0 })
	},

	"Shared/LostSession": func(r *rig) {
		holds := r.lockMany(3, longTTL)
		r.revoke(conclave.LeaseID(r.Calls("AcquireMutex")[0].Request.(*conclavev1.AcquireMutexRequest).GetLeaseId()))
		for _, hold := range holds {
			hold.event("lost")
		}
		r.acquired("m0", longTTL)
	},

	"Shared/CallersExcludeEachOther": func(r *rig) {
		first := r.lockMany(2, longTTL)[0]
		second := r.start("lock", fields{"name": "m0", "ttl_ms": longTTL})
		r.waiters("m0", 1)
		second.never("")
		r.do("release", fields{"of": first})
		second.ok()
	},

	"Shared/OneSessionForOneName": func(r *rig) {
		const callers = 40
		for name, kind := range map[string]fields{"alone": {}, "slots": {"slots": 1}} {
			first := r.take(name)
			kind["name"], kind["ttl_ms"] = name, longTTL
			var waits []*operation
			for i := range int64(callers) {
				waits = append(waits, r.start("lock", kind))
				r.waiters(name, i+1)
			}
			for i := 0; i < callers; i += 2 {
				waits[i].cancel()
				waits[i].fails("CANCELED")
			}
			r.waiters(name, callers/2)
			r.must(first.Unlock(r.brief()))
			for i := 1; i < callers; i += 2 {
				waits[i].ok()
				r.require(r.mutex(name).Waiting == int64(callers-i)/2, "two callers hold %s", name)
				r.do("release", fields{"of": waits[i]})
			}
		}
		r.startMany(3, "lead", func(int) fields { return fields{"name": "e", "ttl_ms": longTTL} })
		r.until("three campaigns", func() bool { return len(r.Calls("Campaign")) >= 3 })
		r.require(r.Count("GrantLease") <= 2, "the callers have %d sessions", r.Count("GrantLease"))
	},

	// The late cancellation must spare the next request of the same session.
	"Shared/LateCancel": func(r *rig) {
		granted, _ := r.delay("AcquireMutex")
		lock := r.start("lock", fields{"name": "m", "ttl_ms": longTTL})
		r.await("the grant", granted)
		canceled, deliver := r.delay("CancelRequest")
		lock.cancel()
		r.await("the cancellation", canceled)
		next := r.acquired("m", longTTL)
		deliver <- false
		r.until("the cancellation to be resent", func() bool { return len(r.Calls("CancelRequest")) > 1 })
		next.keepsItsSession()
	},

	"Shared/NotUpgraded": func(r *rig) {
		r.Handle("AcquireMutex", func(c *proxy.Call) {
			c.Reject(connect.CodeFailedPrecondition, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_NOT_UPGRADED})
		})
		r.start("lock", fields{"name": "m", "ttl_ms": longTTL}).fails("NOT_UPGRADED")
	},

	"Shared/SlotsAndReadersWait": func(r *rig) {
		for name, kind := range map[string]fields{"slots": {"slots": 1}, "readers": {"shared": true}} {
			kind["name"], kind["ttl_ms"] = name, longTTL
			first := r.start("lock", kind)
			first.ok()
			var writer *operation
			if name == "readers" {
				writer = r.start("lock", fields{"name": name, "ttl_ms": longTTL})
				r.waiters(name, 1)
			}
			ahead := r.mutex(name).Waiting
			second := r.start("lock", kind)
			r.waiters(name, ahead+1)
			r.do("release", fields{"of": first})
			if writer != nil {
				writer.ok()
				second.never("")
				r.do("release", fields{"of": writer})
			}
			second.ok()
		}
	},

	// The session must not keep a lock that the application has released, and cannot be revoked under another.
	"Shared/DeniedRelease": func(r *rig) {
		holds := r.lockMany(2, ttl)
		r.Handle("ReleaseMutex", func(c *proxy.Call) { deny(c, conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED) })
		r.start("release", fields{"of": holds[0]}).response()
		r.take("m0")
		r.take("m1")
		holds[1].lostByNow()
	},

	"Shared/Registrations": func(r *rig) {
		var registrations []*operation
		for i := range 3 {
			registration := r.start("register", fields{"name": "web", "key": fmt.Sprint("w", i), "value": "10.0.0.7:80", "ttl_ms": longTTL})
			registration.ok()
			registrations = append(registrations, registration)
		}
		r.require(r.Count("GrantLease") == 1, "the registrations have %d sessions", r.Count("GrantLease"))
		r.do("release", fields{"of": registrations[0]})
		left := r.instances()
		r.require(len(left) == 2 && left[0].ID == "w1" && left[1].ID == "w2", "the instances are %v", left)
	},

	"Shared/DeniedDeregistration": func(r *rig) {
		first := r.start("register", fields{"name": "web", "key": "w0", "value": "10.0.0.7:80", "ttl_ms": ttl})
		first.ok()
		r.do("register", fields{"name": "web", "key": "w1", "value": "10.0.0.8:80", "ttl_ms": ttl})
		r.Handle("DeregisterInstance", func(c *proxy.Call) { deny(c, conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED) })
		r.start("release", fields{"of": first}).response()
		r.until("only w1 to be listed", func() bool {
			left := r.instances()
			return len(left) == 1 && left[0].ID == "w1"
		})
	},
}
