package conformance

import (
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
func (r *rig) view() *operation {
	r.write("k/a=1", "k/b=1", "other=1")
	view := r.start("view", fields{"key": "k/", "parse": true})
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
		r.write("k/0", "k/b")
		r.write("k/c=3")
		got := view.yields("k/0=2,k/b=2").Revision
		r.require(got == int64(revision), "the state has the revision %d, want %d", got, revision)
		view.yields("")
		view.yields("k/c=3")
	},

	"View/LargeRevision": func(r *rig) {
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
		view.becomesCurrent(false)
		r.write("k/b=2")
		r.write("k/a=3")
		view.yields("k/a=3,k/b=2")
		view.becomesCurrent(true)
	},

	"View/FirstStateIsRejected": func(r *rig) {
		r.write("k/a=bad")
		view := r.start("view", fields{"key": "k/", "parse": true})
		view.fails()
		view.never("state")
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
