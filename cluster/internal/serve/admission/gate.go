package admission

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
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
	Log     zerolog.Logger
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
	most    atomic.Pointer[peerv1.MemoryUse]
	deletes deleteGrants
	stalls  stalls
	// The reserves of new sessions, of waits for jobs, and of queues that a policy or a pause creates.
	sessions, waits, queues reserve
	// used is the last measurement of the memory.
	used atomic.Int64
	// grew is when that last rose quickly, and attributed when most was updated. They belong to Run.
	grew, attributed time.Time
}

// New returns a gate that ignores this node's memory until Run.
func New(opts Options) *Gate {
	seldom := func() zerolog.Logger {
		return opts.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 30 * time.Second})
	}
	return &Gate{
		opts:     opts,
		sessions: reserve{of: "sessions", exhausted: seldom()},
		waits:    reserve{of: "waits for jobs", exhausted: seldom()},
		queues:   reserve{of: "new queues", exhausted: seldom()},
	}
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
	// charged has a tenant for each write token that was taken, and granted the bytes reserved for deletes.
	charged []*quota.Tenant
	granted int64
}

// check returns why a command is rejected, or nil. It decodes the command only near a limit or under a size quota,
// and may then trim it.
func (b *batch) check(c *candidate) error {
	tenant := b.gate.opts.Tenant(entry.NamespaceOf(c.encoded))
	reached := b.nodes.reached
	if tenant.OverSize() {
		reached |= sizeQuota
	}
	if reached != 0 || b.watchesJobs(tenant) {
		if err := b.markStalls(c); err != nil {
			return err
		}
	}
	if reached != 0 {
		if err := b.checkSpace(c, tenant, reached); err != nil {
			return err
		}
	}
	if err := b.checkJobs(c, tenant); err != nil {
		return err
	}
	if tenant != nil && entry.MarksOf(c.encoded).Grows {
		if taken, wait := tenant.TakeWrite(); taken {
			b.charged = append(b.charged, tenant)
		} else if wait > 0 && b.blocking(c, writeQuota) != 0 {
			return tenant.RejectByWrites(wait)
		}
	}
	tenant.Admit(c.size)
	if !b.nodes.tight {
		return nil
	}
	switch moved := movedBytes(b.to.State(), c.encoded); {
	case moved <= smallDelete:
	case b.gate.deletes.grant(moved, b.nodes.spare, time.Now()):
		b.granted += moved
	case !b.resent(c):
		return api.ErrNoSpace
	}
	return nil
}

// checkSpace checks and trims a command at some of the spaceLimits. tenant may be nil.
func (b *batch) checkSpace(c *candidate, tenant *quota.Tenant, reached limits) error {
	blocking := b.blocking(c, reached)
	if blocking == 0 && !b.reserveQueue(c) {
		blocking = reached
	}
	switch {
	case blocking&memoryLimits != 0:
		return &api.MemoryError{Node: b.nodes.fullest, Most: b.nodes.most}
	case blocking&sizeQuota != 0:
		return tenant.RejectBySize()
	case blocking&diskLimit != 0:
		return api.ErrNoSpace
	}
	if err := b.trim(c, reached); err != nil {
		return err
	}
	return b.reserveWait(c)
}

// refund returns what was taken for commands that were not queued.
func (b *batch) refund() {
	for _, tenant := range b.charged {
		tenant.RefundWrite()
	}
	b.gate.deletes.refund(b.granted)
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
