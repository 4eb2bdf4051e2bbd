package workload

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/history"
)

// goals are the records that show the progress of each workload. SDK clients must produce
// each of them on both ports. Workers checks its own progress, in each round.
var goals = []struct {
	workload history.Workload
	kind     history.Kind
	etcd     bool // and so must etcd's clients
	stream   bool // the record comes from a stream
}{
	{workload: history.Registers, kind: history.Txn, etcd: true},
	{workload: history.Lists, kind: history.List, etcd: true},
	{workload: history.Watches, kind: history.WatchEvent, etcd: true, stream: true},
	{workload: history.Leases, kind: history.LeaseRenewed, etcd: true},
	{workload: history.Mutexes, kind: history.Acquired, etcd: true},
	{workload: history.Guarded, kind: history.GuardedWrite, etcd: true},
	{workload: history.Elections, kind: history.Elected, etcd: true},
	{workload: history.Elections, kind: history.LeaderSeen, etcd: true, stream: true},
	{workload: history.Queues, kind: history.Enqueued},
	{workload: history.Queues, kind: history.Acked},
	{workload: history.Counters, kind: history.Incremented, etcd: true},
	{workload: history.Registry, kind: history.Registered},
	{workload: history.Registry, kind: history.InstancesSeen, stream: true},
	{workload: history.Namespaces, kind: history.Created},
	{workload: history.Compactions, kind: history.Txn, etcd: true},
	{workload: history.Rates, kind: history.TokensTaken},
	{workload: history.Locks, kind: history.LocksTaken},
	{workload: history.Numbers, kind: history.NumberAdded},
	{workload: history.Schedules, kind: history.ScheduleFired},
	{workload: history.Meetings, kind: history.RoundLeft},
	{workload: history.Partitions, kind: history.GuardedWrite},
	{workload: history.Breaks, kind: history.GrantBroken},
	{workload: history.Shutdowns, kind: history.ClientClosed},
	{workload: history.Timers, kind: history.TimerFired},
	{workload: history.Permissions, kind: history.Txn},
}

// milestone is a goal for one kind of client on one port, or for one recipe.
type milestone struct {
	workload         history.Workload
	kind             history.Kind
	via              history.Via
	etcdPort, stream bool
	recipe           string
}

// who names the clients that must reach the milestone.
func (m milestone) who() string {
	if m.kind == history.TrialEnded {
		return "the scenario " + m.recipe
	}
	if m.recipe != "" {
		return "the recipe " + m.recipe
	}
	clients, port := "SDK", "client"
	if m.via == history.Etcd {
		clients = "etcd"
	}
	if m.etcdPort {
		port = "etcd"
	}
	return fmt.Sprintf("%s clients on the %s port", clients, port)
}

// milestones returns those of the running workloads.
func (l *Load) milestones() (all []milestone) {
	for _, g := range goals {
		for _, etcdPort := range []bool{false, true} {
			m := milestone{workload: g.workload, kind: g.kind, etcdPort: etcdPort, stream: g.stream}
			all = append(all, m)
			if m.via = history.Etcd; g.etcd {
				all = append(all, m)
			}
		}
	}
	for _, r := range recipes {
		all = append(all,
			milestone{workload: history.Breaks, kind: history.GrantHeld, recipe: r.name},
			milestone{workload: history.Breaks, kind: history.GrantBroken, recipe: r.name})
	}
	for _, s := range l.scenarios() {
		all = append(all, s.milestone())
	}
	return slices.DeleteFunc(all, func(m milestone) bool {
		return !l.runs(m.workload) || len(l.cfg.EtcdEndpoints) == 0 && (m.etcdPort || m.via == history.Etcd)
	})
}

// RequireProgress waits until every workload has made new progress, with each kind of client
// on each port. It records a complaint for whatever has made none within the timeout. The
// cluster must be healthy. The error is that of ctx.
func (l *Load) RequireProgress(ctx context.Context, timeout time.Duration) error {
	defer l.awaited.Store(0)
	began, missing := l.history.Now(), l.milestones()
	l.healthySince.Store(int64(began))
	defer l.healthySince.Store(0)
	for waited := time.Duration(0); (len(missing) > 0 || l.Stalled()) && waited < timeout; waited = l.history.Now() - began {
		if !pause.For(ctx, 20*time.Millisecond) {
			return ctx.Err()
		}
		if l.history.complained.Load() && !l.Stalled() {
			return nil // the run has failed already
		}
		missing = slices.DeleteFunc(missing, func(m milestone) bool { return l.history.last(m) > began })
		var awaited uint64
		for _, m := range missing {
			awaited |= 1 << m.workload
		}
		l.awaited.Store(awaited)
	}
	for _, m := range missing {
		l.history.Add(history.Record{
			Workload: m.workload, Kind: history.Complaint, Key: m.who(), Call: began, Return: l.history.Now(),
			Reason: fmt.Sprintf("no progress (%v) for %v in a healthy cluster", m.kind, timeout),
		})
	}
	return nil
}

// Stalled reports whether a workload needs RequireProgress now. More faults could hide its cause, for
// example by ending a session that has leaked a lock.
func (l *Load) Stalled() bool { return l.stalled.Load() > 0 }

// yield is how long a client pauses to leave CPU time to others, above all to the workloads that
// RequireProgress waits for: a lack of CPU time must not look like a stuck workload.
func (c *client) yield() time.Duration {
	if awaited := c.load.awaited.Load(); awaited != 0 && awaited&(1<<c.workload) == 0 {
		return c.between(time.Second, 3*time.Second)
	}
	return c.load.throttle.pause(c.rand.Float64())
}

// recorder writes the history and remembers when each milestone was last reached.
type recorder struct {
	*history.Writer
	write      func(history.Record) // Writer.Add; tests stall it
	complained atomic.Bool

	mu      sync.Mutex
	reached map[milestone]time.Duration
}

func newRecorder(w *history.Writer) *recorder {
	return &recorder{Writer: w, write: w.Add, reached: make(map[milestone]time.Duration)}
}

// Add appends a record.
func (h *recorder) Add(r history.Record) {
	if r.Kind == history.Complaint {
		h.complained.Store(true)
	}
	h.mu.Lock()
	if r.Outcome == history.OK {
		h.reached[milestone{workload: r.Workload, kind: r.Kind, via: r.Via, etcdPort: r.EtcdPort, stream: r.Watcher > 0}] = r.Return
		if r.Kind == history.TrialEnded {
			h.reached[milestone{workload: r.Workload, kind: r.Kind, recipe: r.Key}] = r.Return
		}
		if r.Grant != nil {
			h.reached[milestone{workload: r.Workload, kind: r.Kind, recipe: r.Grant.Recipe}] = r.Return
		}
	}
	h.mu.Unlock()
	h.write(r)
}

func (h *recorder) last(m milestone) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.reached[m]
}
