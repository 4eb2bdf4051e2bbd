package conformance

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// write applies one transaction. Each change is "key=value", or a key to delete.
func (r *rig) write(changes ...string) conclave.Revision {
	var ops []conclave.Op
	for _, change := range changes {
		if key, value, puts := strings.Cut(change, "="); puts {
			ops = append(ops, conclave.OpPut(key, value))
		} else {
			ops = append(ops, conclave.OpDelete(key))
		}
	}
	res, err := r.root.Txn().Then(ops...).Commit(r.brief())
	r.must(err)
	return res.Revision
}

// view starts a view of "k/", and returns once it has yielded the keys that this writes.
func (r *rig) view() *operation { return r.slowView(0) }

// slowView is view with a parser that takes some time if a value is "slow".
func (r *rig) slowView(parsing time.Duration) *operation {
	r.write("k/a=1", "k/b=1", "other=1")
	view := r.start("view", fields{"key": "k/", "parse": true, "linger_ms": parsing})
	view.yields("k/a=1,k/b=1")
	view.becomesCurrent(true)
	return view
}

func (o *operation) yields(state string) message {
	m := o.event("state")
	o.require(m.Value == state, "the next state is %.200q, want %.200q", m.Value, state)
	return m
}

func (o *operation) becomesCurrent(want bool) {
	o.until("the view to say whether it is current", func() bool { return o.held() == want })
}

// viewCases are about views of a prefix, and the start of a watch.
var viewCases = map[string]func(*rig){
	"View/WholeRevisions": func(r *rig) {
		view := r.view()
		revision := r.write("k/b=2", "k/0=2", "k/a")
		r.write("other=2")
		got := view.yields("k/0=2,k/b=2").Revision
		r.require(got == int64(revision), "the state has the revision %d, want %d", got, revision)
		r.write("k/0", "k/b")
		view.yields("")
		r.write("k/c=3")
		view.yields("k/c=3")
	},

	"View/LargeRevision": func(r *rig) {
		r.Handle("Watch", func(c *proxy.Call) { // the parser has time to get a part
			c.PassChanged(func(proto.Message) { r.elapse(100 * time.Millisecond) })
		})
		view := r.view()
		large := strings.Repeat("x", 900<<10)
		changes := []string{"k/a=" + large, "k/b=" + large, "k/c=" + large}
		r.write(changes...)
		view.yields(strings.Join(changes, ","))
	},

	"View/Compacted": func(r *rig) {
		view := r.view()
		r.Handle("Watch", func(c *proxy.Call) { c.Abort() })
		r.Reset()
		view.becomesCurrent(false)
		r.write("k/a=2")
		r.write("k/b", "k/c=2")
		r.must(r.root.Compact(r.brief(), r.write("other=2")))
		r.Handle("Watch", nil)
		view.yields("k/a=2,k/c=2")
		view.becomesCurrent(true)
		r.write("k/a=3")
		view.yields("k/a=3,k/c=2")
	},

	"View/Replaced": func(r *rig) {
		view := r.view()
		r.Handle("Watch", func(c *proxy.Call) {
			c.PassChanged(func(m proto.Message) {
				if res := m.(*conclavev1.WatchResponse); res.GetHistoryId() != 0 {
					res.HistoryId ^= 2
				}
			})
		})
		r.Handle("Range", func(c *proxy.Call) { // the same revisions have other values
			res := c.Fetch()
			page, _ := res.Message.(*conclavev1.RangeResponse)
			for _, kv := range page.GetKvs() {
				kv.Value = &conclavev1.Value{Kind: &conclavev1.Value_Text{Text: "restored"}}
			}
			c.Reply(res)
		})
		r.Reset()
		view.yields("k/a=restored,k/b=restored")
		view.becomesCurrent(true)
	},

	"View/Silent": func(r *rig) {
		view := r.view()
		r.Freeze()
		view.becomesCurrent(false)
		r.write("k/a=2")
		r.Reset()
		view.yields("k/a=2,k/b=1")
		view.becomesCurrent(true)
	},

	"View/Parser": func(r *rig) {
		view := r.view()
		r.write("k/a=bad")
		r.until("the rejection", func() bool { return r.do("check", fields{"of": view}).Rejected })
		r.require(!view.held(), "the view is current, although its newest state is rejected")
		r.write("k/b=2")
		r.write("k/a=3")
		view.yields("k/a=3,k/b=2")
		view.becomesCurrent(true)
	},

	"View/SlowParser": func(r *rig) {
		view := r.slowView(300 * time.Millisecond)
		r.write("k/a=slow")
		var last conclave.Revision
		for i := range 20 {
			last = r.write(fmt.Sprint("k/b=", i))
		}
		written, late := time.Now(), 0
		for m := (message{}); m.Revision != int64(last); {
			if m = view.event("state"); m.arrived.After(written) {
				late++
			}
		}
		r.require(late < 10, "the parser got %d states after the last write", late)
		view.becomesCurrent(true)
	},

	"View/BlockedParser": func(r *rig) {
		view := r.slowView(time.Hour)
		r.write("k/a=slow")
		view.becomesCurrent(false)
	},

	"View/CatchingUp": func(r *rig) {
		view := r.view()
		r.Handle("Watch", func(c *proxy.Call) { c.Abort() })
		r.Reset()
		view.becomesCurrent(false)
		var last conclave.Revision
		for range 5 { // more than one response has room for
			last = r.write("k/a=" + strings.Repeat("x", 900<<10))
		}
		r.Handle("Watch", func(c *proxy.Call) { c.HangAfter(2) })
		got := view.event("state").Revision
		r.require(got < int64(last) && !view.held(), "the view is current at revision %d of %d", got, last)
	},

	"View/Backlog": func(r *rig) {
		r.Handle("Watch", func(c *proxy.Call) {
			c.PassChanged(func(proto.Message) { r.elapse(500 * time.Millisecond) })
		})
		view := r.view()
		r.until("the view to notice its backlog", func() bool {
			r.write("k/a=2")
			r.elapse(20 * time.Millisecond)
			return !view.held()
		})
	},

	"View/StaysCurrent": func(r *rig) {
		views := map[string]*operation{"busy": r.view()}
		for _, name := range []string{"quiet", "idle"} {
			views[name] = r.start("view", fields{"key": name + "/"})
			views[name].yields("")
		}
		r.write("quiet/a=1")
		for start := time.Now(); time.Since(start) < 7*time.Second; r.elapse(250 * time.Millisecond) {
			r.write("k/a=2")
			for name, view := range views {
				r.require(view.held(), "the %s view is not current after %v", name, time.Since(start))
			}
		}
	},

	"View/FirstStateIsRejected": func(r *rig) {
		r.write("k/a=bad")
		view := r.start("view", fields{"key": "k/", "parse": true})
		view.fails()
		view.never("state")
	},

	"WatchSeesOwnWrite": func(r *rig) {
		for _, method := range []string{"Range", "Watch"} {
			r.Handle(method, func(c *proxy.Call) {
				r.elapse(300 * time.Millisecond)
				c.Pass()
			})
		}
		r.start("watch", fields{"key": "k/", "value": "own"}).sees("k/own")
	},

	"WatchDelaysNoRelease": func(r *rig) {
		hold := r.lock(longTTL)
		released := make(chan struct{})
		for _, method := range []string{"Range", "Watch"} {
			r.Handle(method, func(c *proxy.Call) {
				select {
				case <-released:
				case <-r.ctx.Done():
				}
				c.Pass()
			})
		}
		watch := r.start("watch", fields{"key": "k/", "value": "own"})
		r.until("the watch's first request", func() bool { return len(r.Calls("Range"))+len(r.Calls("Watch")) > 0 })
		r.do("release", fields{"of": hold})
		close(released)
		watch.sees("k/own") // so the release has not waited until the watch timed out
	},

	"WatchStands": func(r *rig) {
		r.Handle("", func(c *proxy.Call) {
			r.elapse(300 * time.Millisecond)
			c.Pass()
		})
		watch := r.start("watch", fields{"key": "k/", "delay_ms": 500 * time.Millisecond})
		watch.event("standing")
		r.write("k/a=1")
		r.write("k/b=1")
		first := watch.event("change").Key
		r.require(first == "k/a", "the first change is that of %s", first)
	},
}
