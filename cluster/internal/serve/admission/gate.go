package admission

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
	"github.com/conclavehq/conclave/cluster/internal/serve/quota"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Options configures a Gate. Its functions must be safe for concurrent use.
type Options struct {
	// Name is this node's name.
	Name string
	// MemoryLimit is how many bytes of state this node may keep in memory, 0 for no limit. MemoryUsed
	// returns how many it keeps.
	MemoryLimit int64
	MemoryUsed  func() int64
	// MostMemory returns the n largest parts of that. It may be nil.
	MostMemory func(n int) []*peerv1.MemoryUse
	// Disk, Reports and Tenant return the latest measurements. Each write calls them, so they take no lock.
	Disk    func() *diskspace.Measurement
	Reports func() peers.Reports
	Tenant  func(namespace uint32) *quota.Tenant
	// DiskIn is Disk as far as it limits one shard.
	DiskIn func(shard uint64) *diskspace.Measurement
	// Hosts reports whether a node has a replica of a shard.
	Hosts func(node string, shard uint64) bool
	// Learner reports whether a node has no vote. It may be nil.
	Learner func(node string) bool
	// Format returns the active command format.
	Format func() uint32
	Log    zerolog.Logger
}

// Shard is the replica that proposes commands.
type Shard interface {
	Shard() uint64
	State() replica.State
	Leader() *leader.Leader
}

// Gate is safe for concurrent use.
type Gate struct {
	opts Options
	// pressure is this node's peerv1.MemoryPressure.
	pressure atomic.Int32
	// most is what takes the most memory on this node, nil while that is below half of the limit.
	most     atomic.Pointer[peerv1.MemoryUse]
	spare    spareGrants
	fullAt   quota.Watermark
	sessions reserve
	// used is the last measurement of the memory.
	used atomic.Int64
	// grew is when that last rose quickly, and attributed when most was updated. They belong to Run.
	grew, attributed time.Time
}

// New returns a gate that ignores this node's memory until Run.
func New(opts Options) *Gate {
	return &Gate{opts: opts, sessions: reserve{exhausted: opts.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 30 * time.Second})}}
}

// Submit has a replica propose encoded commands, as leader.Leader.Submit does. Those that a limit rejects
// have the outcome api.ErrNoSpace, *api.MemoryError or *api.QuotaError.
func (g *Gate) Submit(to Shard, pending []leader.Pending, commands [][]byte) ([]leader.Pending, error) {
	b := batch{gate: g, to: to, nodes: g.nodesOf(to.Shard())}
	var rejections []error // nil until a command is rejected or trimmed
	admitted := commands
	for i, command := range commands {
		c := candidate{encoded: command}
		err := b.check(&c)
		if rejections == nil && (err != nil || c.trimmed) {
			rejections, admitted = make([]error, len(commands)), slices.Clone(commands[:i])
		}
		switch {
		case err != nil:
			rejections[i] = err
		case rejections != nil:
			admitted = append(admitted, c.encoded)
		}
	}
	// Even without commands, this fails on a replica that does not lead, and whose view is not binding.
	all, err := to.Leader().Submit(pending, admitted, nil)
	if err != nil {
		b.refund()
	}
	if err != nil || rejections == nil {
		return all, err
	}
	queued := slices.Clone(all[len(pending):])
	for _, rejection := range rejections {
		if rejection != nil {
			pending = append(pending, leader.Rejected(rejection))
		} else {
			pending, queued = append(pending, queued[0]), queued[1:]
		}
	}
	return pending, nil
}

// batch is one call of Submit.
type batch struct {
	gate  *Gate
	to    Shard
	nodes nodes
	// charged has a tenant for each write token that was taken, and granted the spare bytes of the disks.
	charged []*quota.Tenant
	granted int64
}

// check returns why a command is rejected, or nil. It decodes the command only near a limit or under a quota,
// and may then change it.
func (b *batch) check(c *candidate) error {
	tenant := b.gate.opts.Tenant(entry.NamespaceOf(c.encoded))
	if tenant != nil && c.decode().GetRestoreNamespace() != nil {
		tenant = nil // only an administrator of the cluster restores
	}
	if b.nodes.levels != (levels{}) || tenant.HasSizeQuota() {
		if err := b.checkLevels(c, tenant); err != nil {
			return err
		}
	}
	if tenant != nil && entry.MarksOf(c.encoded).Grows {
		if taken, wait := tenant.TakeWrite(); taken {
			b.charged = append(b.charged, tenant)
		} else if wait > 0 {
			if _, rejected := b.decide(c, levels{writes: full}); rejected {
				return tenant.RejectByWrites(wait)
			}
		}
	}
	err := b.checkSpare(c)
	if err == nil {
		tenant.Admit(c.size)
	}
	return err
}

// decide looks a command up in the table. A request that has been decided passes, and so does a session for which
// there is a reserve.
func (b *batch) decide(c *candidate, l levels) (_ resource, rejected bool) {
	if l == (levels{}) {
		return 0, false
	}
	r, rejected := l.rejects(b.classify(c, l))
	return r, rejected && !b.resent(c) && !(isSession(c.decode()) && b.gate.sessions.take(b.to, c.decode(), time.Now()))
}

// checkLevels checks a command against the nodes and the size quota, and trims it. tenant may be nil.
func (b *batch) checkLevels(c *candidate, tenant *quota.Tenant) error {
	c.size = storedSize(c)
	own := levels{jobSpace: tenant.JobSpace(c.size), keySpace: fullIf(tenant.OverSize()), leasedSpace: fullIf(tenant.FarOverSize()), headroom: fullIf(tenant.RejectsLocks())}
	if r, rejected := b.decide(c, b.nodes.levels); rejected {
		return b.nodes.rejection(r)
	}
	switch r, rejected := b.decide(c, own); {
	case !rejected:
	case r == headroom:
		return tenant.RejectLocks()
	case own[keySpace] == full:
		return tenant.RejectBySize()
	case b.classify(c, own)[jobSpace] == newWork:
		return tenant.RejectJobs(c.size, high)
	default:
		return tenant.RejectJobs(c.size, full)
	}
	if (b.nodes.levels[headroom] == full || own[headroom] == full) && b.wouldWait(c) {
		return errNoWaits
	}
	return b.trim(c, tenant, levels{memory: b.nodes.levels[memory], jobSpace: max(b.nodes.levels[jobSpace], own[jobSpace])})
}

func fullIf(condition bool) quota.Level {
	if condition {
		return full
	}
	return normal
}

// refund returns what was taken for commands that were not queued.
func (b *batch) refund() {
	for _, tenant := range b.charged {
		tenant.RefundWrite()
	}
	b.gate.spare.refund(b.granted)
}

// candidate is a command that is decoded at most once.
type candidate struct {
	encoded []byte
	decoded *logv1.Command
	// trimmed is set if encoded is no longer what the caller submitted.
	trimmed bool
	// size estimates what it stores, if its namespace has a size quota.
	size int64
}

// decode returns the command. A malformed one has no fields, so all limits apply to it.
func (c *candidate) decode() *logv1.Command {
	if c.decoded == nil {
		if c.decoded = new(logv1.Command); c.decoded.UnmarshalVTUnsafe(c.encoded) != nil {
			c.decoded.Reset()
		}
	}
	return c.decoded
}
