package workload

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/embed"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/history"
)

// idleLoad returns a load without clients, whose records go to write.
func idleLoad(t *testing.T, node *embed.Node, write func(history.Record)) *Load {
	t.Helper()
	w, err := history.Create(filepath.Join(t.TempDir(), "history"))
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{Endpoints: node.Endpoints(), EtcdEndpoints: node.EtcdEndpoints()}
	l := &Load{cfg: cfg, history: newRecorder(w), stopping: t.Context(), life: t.Context(), pool: newPool(t.Context(), cfg)}
	l.history.write = write
	t.Cleanup(func() {
		l.pool.close()
		_ = w.Close()
	})
	if err := l.pool.open(); err != nil {
		t.Fatal(err)
	}
	return l
}

// A hold is lost while the history stalls on the record of its grant. If the loss were dated
// after the stall, the checkers would report an overlap with the next holder.
func TestStalledHistoryDoesNotDelayALoss(t *testing.T) {
	if testing.Short() {
		t.Skip("stalls for a second")
	}
	node := serve(t)
	worker := func(raw bool) func(c *client) (turn, lose func()) {
		return func(c *client) (turn, lose func()) {
			rig := &queueRig{names: []string{"q"}, singles: c.load.pool.singles(history.Queues)}
			w := &queueWorker{member: member{client: c}, rig: rig, raw: raw, own: true}
			return func() {
				if err := enqueueJob(c.load.life, c.sdk, "q"); err == nil {
					w.turn()
				}
			}, func() { w.session.Detach() }
		}
	}
	for name, test := range map[string]struct {
		via         history.Via
		grant, loss history.Kind
		start       func(c *client) (turn, lose func())
	}{
		"mutex": {history.SDK, history.Acquired, history.HoldLost, func(c *client) (turn, lose func()) {
			h := &holder{member: member{client: c}, rig: newMutexRig("m", 1)}
			return h.turn, func() { h.session.Detach() }
		}},
		"etcd mutex": {history.Etcd, history.Acquired, history.HoldLost, func(c *client) (turn, lose func()) {
			h := &foreignHolder{foreignMember: foreignMember{client: c}, rig: newMutexRig("line/m", 1)}
			return h.turn, func() { h.session.Orphan() }
		}},
		"term": {history.SDK, history.Elected, history.TermLost, func(c *client) (turn, lose func()) {
			k := &candidate{member: member{client: c}, names: []string{"e"}, singles: c.load.pool.singles(history.Elections)}
			return k.turn, func() { k.session.Detach() }
		}},
		"etcd term": {history.Etcd, history.Elected, history.TermLost, func(c *client) (turn, lose func()) {
			k := &foreignCandidate{foreignMember: foreignMember{client: c}}
			return k.turn, func() { k.session.Orphan() }
		}},
		"locks": {history.SDK, history.LocksTaken, history.LocksLost, func(c *client) (turn, lose func()) {
			k := &locker{member: member{client: c}, old: &oldLocks{}}
			return k.turn, func() { k.session.Detach() }
		}},
		"claim":     {history.SDK, history.Claimed, history.ClaimLost, worker(false)},
		"raw claim": {history.SDK, history.Claimed, history.ClaimLost, worker(true)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var l *Load
			var turn, lose func()
			var resumed, lostAt time.Duration
			l = idleLoad(t, node, func(r history.Record) {
				switch {
				case r.Kind == test.grant && r.Outcome == history.OK && resumed == 0:
					lose()
					pause.For(t.Context(), time.Second)
					resumed = l.history.Now()
				case r.Kind == test.loss && lostAt == 0:
					lostAt = r.Call
				}
			})
			c, err := l.dial(history.Mutexes, test.via, everyNode, "default", l.rng(history.Mutexes, 0))
			if err != nil {
				t.Fatal(err)
			}
			for turn, lose = test.start(c); lostAt == 0 && l.history.Now() < time.Minute; {
				turn()
			}
			if lostAt == 0 || lostAt >= resumed {
				t.Errorf("the loss is dated %v, want before the end of the stall at %v", lostAt, resumed)
			}
		})
	}
}

// Earlier progress, rejected calls and progress on the other port do not count.
func TestRequireProgress(t *testing.T) {
	var complaints []string
	l := idleLoad(t, serve(t), func(r history.Record) {
		if r.Kind == history.Complaint {
			complaints = append(complaints, r.Key)
		}
	})
	l.cfg.Only = []history.Workload{history.Counters}
	for _, r := range []history.Record{
		{Return: time.Hour},
		{Return: time.Hour, Via: history.Etcd, EtcdPort: true},
		{Return: time.Hour, Via: history.Etcd, Outcome: history.Refused},
		{Return: l.history.Now(), EtcdPort: true},
	} {
		r.Workload, r.Kind = history.Counters, history.Incremented
		l.history.Add(r)
	}
	if err := l.RequireProgress(t.Context(), 50*time.Millisecond); err != nil {
		t.Fatal(err)
	}
	if want := []string{"etcd clients on the client port", "SDK clients on the etcd port"}; !slices.Equal(complaints, want) {
		t.Errorf("complaints about %q, want %q", complaints, want)
	}
}

func TestEveryWorkloadHasAGoalAndARole(t *testing.T) {
	for _, w := range history.Workloads {
		l := &Load{cfg: Config{Only: []history.Workload{w}}}
		if len(l.milestones()) == 0 && w != history.Workers || users[w].Name == "" && !w.Scripted() {
			t.Errorf("%v needs an entry in goals and in users", w)
		}
	}
}
