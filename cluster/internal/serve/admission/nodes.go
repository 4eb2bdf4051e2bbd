package admission

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// checkPause is how often a node measures its in-memory state.
	checkPause = 100 * time.Millisecond
	// slowPause replaces it while the state is far below its limit: by farBytes, and by half.
	slowPause = time.Second
	farBytes  = 64 << 20
	// fastPause replaces it for a second after the state grew by 1/64 of its limit between two measurements.
	fastPause = 10 * time.Millisecond
)

const (
	none     = peerv1.MemoryPressure_MEMORY_PRESSURE_UNSPECIFIED
	atShare  = peerv1.MemoryPressure_MEMORY_PRESSURE_FULL
	critical = peerv1.MemoryPressure_MEMORY_PRESSURE_CRITICAL
)

// nodes is the worst state among the nodes that have a replica of a shard, since each must store what is logged.
type nodes struct {
	levels levels
	// fullest is the node with the highest memory pressure, and most what takes the most memory there.
	fullest  string
	pressure peerv1.MemoryPressure
	most     *peerv1.MemoryUse
	// reclaiming is set if the space for jobs is high only until this node has freed its deleted records.
	reclaiming bool
	// spare is how many bytes deletes and results may store. tight is set if one delete could move more.
	spare int64
	tight bool
}

// errReclaiming is an overload, because all clients retry that.
var errReclaiming = &api.QuotaError{RetryAfter: 250 * time.Millisecond, Message: "a node is near its quota, and is reclaiming the space of deleted data; try again"}

// rejection returns the error for a command that a resource rejects.
func (n nodes) rejection(r resource) error {
	switch {
	case r == memory, r == headroom && n.pressure == critical:
		return &api.MemoryError{Node: n.fullest, Most: n.most}
	case r == jobSpace && n.reclaiming:
		return errReclaiming
	}
	return api.ErrNoSpace
}

// add includes a node, whose state takes some memory.
func (n *nodes) add(name string, d peers.DiskLimits, s *peerv1.StatusResponse, used int64) {
	own := levels{keySpace: fullIf(d.NoSpace), leasedSpace: fullIf(d.NoSpace), jobSpace: fullIf(d.NoSpace || d.ResultsAtLimit), headroom: fullIf(d.ReserveUsed || s.MemoryPressure == critical)}
	if d.NearNoSpace {
		own[jobSpace] = max(own[jobSpace], high)
	}
	if limit := s.MemoryLimitBytes; s.MemoryPressure != none {
		own[memory] = max(high, fullIf(s.MemoryPressure == critical || limit > 0 && used >= limit+limit/16))
	}
	for r := range resources {
		n.levels[r] = max(n.levels[r], own[r])
	}
	if s.MemoryPressure > n.pressure {
		n.fullest, n.most, n.pressure = name, s.MostMemory, s.MemoryPressure
	}
	if d.SpareBytes != nil {
		n.spare = min(n.spare, *d.SpareBytes)
	}
}

// nodesOf returns the state of a shard of which this node has a replica.
func (g *Gate) nodesOf(shard uint64) nodes {
	disk, worst := g.opts.DiskIn(shard), nodes{spare: math.MaxInt64}
	// No delete moves more than the whole state. Twice that also covers the writes until the next measurement.
	tight := func(spare int64) bool { return spare < 2*disk.State || disk.State == 0 && spare < math.MaxInt64 }
	own := peers.DiskLimits{NoSpace: disk.Short, NearNoSpace: disk.Near, ResultsAtLimit: disk.ResultsAtLimit, ReserveUsed: disk.ReserveUsed, SpareBytes: disk.Spare}
	worst.add(g.opts.Name, own, &peerv1.StatusResponse{
		MemoryPressure: g.Pressure(), MostMemory: g.most.Load(), MemoryLimitBytes: g.opts.MemoryLimit,
	}, g.used.Load())
	for _, r := range g.opts.Reports() {
		s, d := r.Status, peers.DiskIn(r.Status, shard)
		scarce := d.SpareBytes != nil && (*d.SpareBytes < ampleSpare || tight(*d.SpareBytes))
		if (d.NoSpace || d.NearNoSpace || s.MemoryPressure != none || scarce) && r.Node != g.opts.Name && g.Binds(r, shard) {
			_, used := peers.Totals(s)
			worst.add(r.Node, d, s, used)
		}
	}
	if worst.tight = tight(worst.spare); disk.Nearing && worst.levels[jobSpace] == normal {
		worst.levels[jobSpace], worst.reclaiming = high, true
	}
	return worst
}

// atLimit reports whether a resource of a namespace is full.
func (g *Gate) atLimit(shard uint64, namespace uint32) bool {
	l, tenant := g.nodesOf(shard).levels, g.opts.Tenant(namespace)
	return slices.Contains(l[:], full) || tenant.JobSpace(0) == full || tenant.Throttled()
}

// Binds reports whether the limits in a status apply to the writes of a shard.
func (g *Gate) Binds(r peers.NodeStatus, shard uint64) bool {
	return g.binding(r) && (api.Active(r.Status) || api.NeededIn(r.Status, shard)) && g.opts.Hosts(r.Node, shard)
}

// binding reports whether a status is a current one of a voter that replicates. A node that is aside in all shards
// applies no deletes, so its alarms would never end.
func (g *Gate) binding(r peers.NodeStatus) bool {
	return r.Current(peers.ReportLasts) && (api.Active(r.Status) || r.Status.GetFitness().GetNeededIn() != nil) &&
		(g.opts.Learner == nil || !g.opts.Learner(r.Node))
}

// Alarms returns the sorted names of the nodes that are low on disk space or over their quota, and of
// those at their memory limit.
func (g *Gate) Alarms() (noSpace, noMemory []string) {
	add := func(name string, short bool, pressure peerv1.MemoryPressure) {
		if short {
			noSpace = append(noSpace, name)
		}
		if pressure != none {
			noMemory = append(noMemory, name)
		}
	}
	add(g.opts.Name, g.opts.Disk().Alarm, g.Pressure())
	for _, r := range g.opts.Reports() {
		if r.Node != g.opts.Name && g.binding(r) {
			add(r.Node, r.Status.GetNoSpace() || r.Status.GetFitness().GetNeededIn().GetNoSpace(), r.Status.GetMemoryPressure())
		}
	}
	slices.Sort(noSpace)
	slices.Sort(noMemory)
	return noSpace, noMemory
}

// MostMemory returns what takes the most memory on each node that reports it.
func (g *Gate) MostMemory() map[string]*peerv1.MemoryUse {
	most := map[string]*peerv1.MemoryUse{g.opts.Name: g.most.Load()}
	for _, r := range g.opts.Reports() {
		if r.Node != g.opts.Name && g.binding(r) {
			most[r.Node] = r.Status.GetMostMemory()
		}
	}
	return most
}

// OwnMostMemory returns what takes the most memory on this node, or nil while it uses little.
func (g *Gate) OwnMostMemory() *peerv1.MemoryUse { return g.most.Load() }

// Pressure returns this node's memory pressure as of the last measurement.
func (g *Gate) Pressure() peerv1.MemoryPressure { return peerv1.MemoryPressure(g.pressure.Load()) }

// Run measures this node's in-memory state, frees the reserve and logs the alarms of other nodes, until ctx is done.
func (g *Gate) Run(ctx context.Context) {
	var hadNoSpace, hadNoMemory []string
	for ok := true; ok; ok = pause.For(ctx, g.nextCheck()) {
		g.measureMemory()
		g.sessions.sweep(ctx, g.atLimit, time.Now())
		if !g.opts.Disk().ResultsAtLimit && !slices.ContainsFunc(g.opts.Reports(), func(r peers.NodeStatus) bool {
			return g.binding(r) && (r.Status.GetResultsAtLimit() || r.Status.GetFitness().GetNeededIn().GetResultsAtLimit())
		}) {
			g.fullAt.Clear()
		}
		noSpace, noMemory := g.Alarms()
		g.logChanges(hadNoSpace, noSpace, "is low on disk space or over its quota")
		g.logChanges(hadNoMemory, noMemory, "is at its memory limit")
		hadNoSpace, hadNoMemory = noSpace, noMemory
	}
}

func (g *Gate) nextCheck() time.Duration {
	if time.Since(g.grew) < time.Second {
		return fastPause
	}
	if limit := g.opts.MemoryLimit; limit > 0 && g.opts.MemoryUsed() > min(limit-farBytes, limit/2) {
		return checkPause
	}
	return slowPause
}

// measureMemory updates the pressure. A level ends a little below where it begins, so that it does not
// change with every command.
func (g *Gate) measureMemory() {
	limit := g.opts.MemoryLimit
	if limit <= 0 {
		return
	}
	before, now, used := g.Pressure(), none, g.opts.MemoryUsed()
	if used-g.used.Swap(used) > limit/64 {
		g.grew = time.Now()
	}
	switch excess, slack := limit/8, limit/16; {
	case used >= limit+excess, before == critical && used >= limit+excess-slack:
		now = critical
	case used >= limit, before != none && used >= limit-slack:
		now = atShare
	}
	if used < limit/2 || g.opts.MostMemory == nil {
		g.most.Store(nil)
	} else if now != before || time.Since(g.attributed) >= slowPause {
		for _, most := range g.opts.MostMemory(1) {
			g.most.Store(most)
		}
		g.attributed = time.Now()
	}
	g.pressure.Store(int32(now))
	if before == none && now != none {
		g.opts.Log.Error().Int64("state_bytes", used).Int64("state_limit_bytes", limit).Msg((&api.MemoryError{Node: g.opts.Name, Most: g.most.Load()}).Error())
	} else if before != none && now == none {
		g.opts.Log.Info().Msg("the node's in-memory state is below its limit again")
	}
}

func (g *Gate) logChanges(before, now []string, alarm string) {
	for _, node := range slices.Concat(before, now) {
		switch {
		case node == g.opts.Name:
		case !slices.Contains(before, node):
			g.opts.Log.Warn().Str("peer", node).Msg("a node " + alarm + ": its shards reject writes that grow the state")
		case !slices.Contains(now, node):
			g.opts.Log.Info().Str("peer", node).Msg("the node no longer reports that it " + alarm)
		}
	}
}
