package inspect

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// sampleEvery is the shortest pause between two samples.
	sampleEvery = 5 * time.Second
	// restFactor lengthens that pause for a large state, so that sampling takes at most 1% of the time.
	restFactor = 100
)

// Cluster is what a Sampler needs of a cluster.
type Cluster interface {
	Querier
	ReadShards(ctx context.Context, read api.ReadOptions) error
	Status() cluster.Status
	Stats() cluster.Stats
}

// Sample describes all namespaces at about one time. It does not change. A namespace whose shard has no
// leader is only in Losses, because this node's replica may be outdated. So is one of which this
// node has no replica.
type Sample struct {
	// Taken is zero before the first sample.
	Taken      time.Time
	Namespaces Table[Namespace]
	Losses     Table[Losses]
	Queues     Table[Queue]
	Elections  Table[Election]
	Services   Table[Service]
	Schedules  Table[Schedule]
	Outboxes   Table[Outbox]
	Groups     Table[Group]

	commits map[uint64]lastCommit // by shard
}

// Restrict returns a sample that names only the namespaces that a caller may see.
func (s *Sample) Restrict(sees func(namespace uint32) bool) *Sample {
	return &Sample{
		Taken: s.Taken, Namespaces: s.Namespaces.restrict(sees), Losses: s.Losses.restrict(sees), Queues: s.Queues.restrict(sees),
		Elections: s.Elections.restrict(sees), Services: s.Services.restrict(sees), Schedules: s.Schedules.restrict(sees),
		Outboxes: s.Outboxes.restrict(sees), Groups: s.Groups.restrict(sees),
	}
}

// Sampler takes samples in the background. It is safe for concurrent use.
type Sampler struct {
	cluster Cluster
	log     zerolog.Logger
	latest  atomic.Pointer[Sample]

	// The rest belongs to Run.
	queues    names[Queue]
	elections names[Election]
	services  names[Service]
	schedules names[Schedule]
	outboxes  names[Outbox]
	groups    names[Group]
	commits   map[uint64]lastCommit // by shard
}

// lastCommit is the applied index of a shard, and when it was first seen.
type lastCommit struct {
	index uint64
	seen  time.Time
}

// NewSampler returns a sampler that does nothing before Run.
func NewSampler(c Cluster, log zerolog.Logger) *Sampler {
	s := &Sampler{cluster: c, log: log, commits: make(map[uint64]lastCommit)}
	s.elections.vanished, s.services.vanished = &Election{Leaderless: 1}, &Service{Unavailable: 1}
	s.groups.vanished = &Group{}
	s.latest.Store(&Sample{})
	return s
}

// Latest returns the last sample. It does not wait.
func (s *Sampler) Latest() *Sample { return s.latest.Load() }

// Idle returns for at least how long a shard has had no commit, and so its log clock has not advanced.
// It is 0 for a shard on other nodes.
func (s *Sampler) Idle(shard uint64) time.Duration {
	last, known := s.Latest().commits[shard]
	for _, status := range s.cluster.Status().Shards {
		if known && status.Shard == shard && !status.Remote && status.Applied == last.index {
			return time.Since(last.seen)
		}
	}
	return 0
}

// Run takes samples until ctx is done.
func (s *Sampler) Run(ctx context.Context) {
	for {
		err := s.cluster.ReadShards(ctx, api.ReadOptions{})
		if err == nil {
			break
		}
		if s.log.Debug().Err(err).Msg("cannot sample the recipes' metrics yet"); !pause.For(ctx, sampleEvery) {
			return
		}
	}
	s.takeLosses() // those of entries that a restarted node has applied again
	for rest := (pace{least: sampleEvery, factor: restFactor}); ; {
		began := time.Now()
		if err := s.sample(ctx, began); err != nil && ctx.Err() == nil {
			s.log.Warn().Err(err).Msg("cannot sample the recipes' metrics; retrying later")
		}
		if !pause.For(ctx, rest.after(time.Since(began))) {
			return
		}
	}
}

// sample replaces the latest sample.
func (s *Sampler) sample(ctx context.Context, now time.Time) error {
	system := Reader{ctx: ctx, from: s.cluster, where: api.Namespace{Shard: api.SystemShard}}
	all := system.Ask(&queryv1.Query{Body: &queryv1.Query_ListNamespaces{ListNamespaces: &queryv1.ListNamespaces{}}})
	if system.err != nil {
		return system.err
	}
	namespaces := slices.SortedFunc(slices.Values(all.GetListNamespaces().GetNamespaces()), func(a, b *logv1.Namespace) int {
		return cmp.Compare(a.GetId(), b.GetId()) // the oldest keep their rows
	})
	next := &Sample{
		Taken: now, Namespaces: Table[Namespace]{}, Queues: Table[Queue]{}, Elections: Table[Election]{},
		Services: Table[Service]{}, Schedules: Table[Schedule]{}, Outboxes: Table[Outbox]{}, Groups: Table[Group]{},
	}
	idle, keys, read := s.idleShards(now), make(map[uint32]Key), make(map[uint32]bool)
	for _, ns := range namespaces {
		if ns.GetState() != logv1.Namespace_STATE_ACTIVE {
			continue
		}
		if _, local := s.commits[ns.GetShardId()]; local { // else its resources give up their rows
			read[ns.GetId()] = false
		}
		if len(keys) < MaxNamespaces {
			keys[ns.GetId()] = Key{NamespaceID: ns.GetId(), Namespace: ns.GetName()}
		}
		if idle, led := idle[ns.GetShardId()]; led {
			r := &Reader{ctx: ctx, from: s.cluster, where: api.Namespace{Name: ns.GetName(), ID: ns.GetId(), Shard: ns.GetShardId()}}
			s.read(r, next, keys[ns.GetId()], idle)
			if read[ns.GetId()] = r.err == nil; r.err != nil { // as while it is restored or deleted
				s.log.Debug().Err(r.err).Str("namespace", ns.GetName()).Msg("cannot sample a namespace")
			}
		}
	}
	s.queues.finish(next.Queues, read, now)
	s.elections.finish(next.Elections, read, now)
	s.services.finish(next.Services, read, now)
	s.schedules.finish(next.Schedules, read, now)
	s.outboxes.finish(next.Outboxes, read, now)
	s.groups.finish(next.Groups, read, now)
	next.Losses, next.commits = s.countLosses(keys), maps.Clone(s.commits)
	s.latest.Store(next)
	return nil
}

// read adds a namespace to a sample. The row at key has its resources that have none of their own.
func (s *Sampler) read(r *Reader, to *Sample, key Key, idle time.Duration) {
	leases := r.countLeases()
	now, row := to.Taken, Namespace{Leases: leases.GetLeases(), Disconnected: leases.GetDisconnected()}
	r.Mutexes(func(m *queryv1.MutexInfo) { row = row.Plus(lockRow(m, now)) })
	if r.err == nil {
		to.Namespaces.add(key, row)
	}
	named := func(name string) Key { return Key{r.where.ID, r.where.Name, name} }
	putQueue := func(q *queryv1.QueueStats) {
		row := queueRow(q, idle)
		s.queues.put(to.Queues, named(q.GetQueue()), key, row, row.rank(), now)
	}
	if r.Queues(putQueue) { // those that are empty for the moment keep their rows
		for held := range s.queues.seen {
			if _, found := to.Queues[held]; found || held.NamespaceID != r.where.ID {
				continue
			}
			get := &queryv1.Query{Body: &queryv1.Query_GetQueue{GetQueue: &queryv1.GetQueue{Queue: held.Name}}}
			if answer := r.Ask(get, logv1.Reason_REASON_QUEUE_NOT_FOUND); answer != nil {
				putQueue(answer.GetGetQueue().GetStats())
			}
		}
	}
	r.Elections(func(e *queryv1.ElectionInfo) {
		s.elections.put(to.Elections, named(e.GetName()), key, Election{Candidates: e.GetWaiting()}, rankBusy, now)
	})
	r.Services(func(v *queryv1.ServiceSummary) {
		row := serviceRow(v)
		s.services.put(to.Services, named(v.GetService()), key, row, rankOf(row.Unavailable), now)
	})
	r.Groups(func(g *queryv1.GroupInfo) {
		row := Group{Unowned: Unowned(g, now)}
		s.groups.put(to.Groups, named(g.GetName()), key, row, rankOf(row.Unowned), now)
		s.groups.ifVanished(named(g.GetName()), Group{Unowned: int64(g.GetOf()), Vanished: 1})
	})
	r.Schedules(func(v *queryv1.ScheduleInfo) {
		row := scheduleRow(v)
		s.schedules.put(to.Schedules, named(v.GetName()), key, row, rankOf(row.Failing), now)
	})
	for name, row := range outboxRows(r.Outboxes()) {
		s.outboxes.put(to.Outboxes, named(name), key, row, rankOf(row.Stopped+row.Rejected), now)
	}
}

// idleShards returns the local shards that have a leader, and for at least how long each has had no commit.
func (s *Sampler) idleShards(now time.Time) map[uint64]time.Duration {
	idle, before := make(map[uint64]time.Duration), s.commits
	s.commits = make(map[uint64]lastCommit)
	for _, shard := range s.cluster.Status().Shards {
		if shard.Remote {
			continue
		}
		last, known := before[shard.Shard]
		if !known || last.index != shard.Applied {
			last = lastCommit{index: shard.Applied, seen: now}
		}
		s.commits[shard.Shard] = last
		if shard.Leader != "" {
			idle[shard.Shard] = now.Sub(last.seen)
		}
	}
	return idle
}

// countLosses adds the new losses to those of the latest sample. keys has the namespaces with their own
// rows. The losses of a deleted one move to the zero Key, so that no sum falls.
func (s *Sampler) countLosses(keys map[uint32]Key) Table[Losses] {
	losses := make(Table[Losses])
	for _, key := range keys {
		losses[key] = Losses{} // so that the first loss is an increase
	}
	for key, earlier := range s.Latest().Losses {
		losses.add(keys[key.NamespaceID], earlier)
	}
	for id, recent := range s.takeLosses() {
		losses.add(keys[id], recent)
	}
	return losses
}

func (s *Sampler) takeLosses() map[uint32]Losses {
	all := make(map[uint32]Losses)
	for _, operations := range s.cluster.Stats().Operations {
		maps.Copy(all, operations.Losses.Take())
	}
	return all
}

// pace limits the share of time that repeated work takes.
type pace struct {
	// least is the shortest pause, and factor how much longer than the work a pause is.
	least  time.Duration
	factor time.Duration
	last   time.Duration
}

// after returns the pause after work that took some time. The shorter of the last two runs counts, so
// that one stall of the machine does not cause a long pause.
func (p *pace) after(took time.Duration) time.Duration {
	pause := max(p.least, p.factor*min(took, p.last))
	p.last = took
	return pause
}
