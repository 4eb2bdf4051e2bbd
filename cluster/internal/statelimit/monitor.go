// Package statelimit tracks the state that each node must keep in memory, and rejects commands that
// would grow it in the shards with a replica on a node at its limit. Apply ignores the limit: every
// logged command is applied.
//
// It may import api, replica and diskspace. Monitor.Run owns its goroutine.
package statelimit

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// checkPause is how often a node measures its state.
	checkPause = 100 * time.Millisecond
	// reportLasts is how long a peer's report is valid, so that a dead node does not block the others.
	reportLasts = 5 * time.Second
)

type pressure = peerv1.MemoryPressure

const (
	none     = peerv1.MemoryPressure_MEMORY_PRESSURE_UNSPECIFIED
	full     = peerv1.MemoryPressure_MEMORY_PRESSURE_FULL
	critical = peerv1.MemoryPressure_MEMORY_PRESSURE_CRITICAL
)

// Options configures a Monitor.
type Options struct {
	// Name is this node's name.
	Name string
	// Limit is how many bytes of state this node may keep in memory; 0 means no limit.
	Limit int64
	// Used returns how many it keeps.
	Used func() int64
	// Hosts reports whether a node has a replica of a shard.
	Hosts func(node string, shard uint64) bool
	Log   zerolog.Logger
}

// Monitor knows the memory pressure of all nodes. It is safe for concurrent use.
type Monitor struct {
	opts Options
	// ranked has the reports by descending pressure; nil if there are none.
	ranked atomic.Pointer[[]report]

	mu sync.Mutex
	// reports has the nodes under pressure, including this one.
	reports map[string]report
}

type report struct {
	node     string
	pressure pressure
	at       time.Time
}

// New returns a monitor that accepts all commands until Run or Hear finds a node at its limit.
func New(opts Options) *Monitor { return &Monitor{opts: opts, reports: make(map[string]report)} }

// Run measures this node's state and expires the reports of its peers until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	for m.check(time.Now()); pause.For(ctx, checkPause); {
		m.check(time.Now())
	}
}

func (m *Monitor) check(now time.Time) {
	own := none
	if m.opts.Limit > 0 {
		own = nextPressure(m.Pressure(), m.opts.Used(), m.opts.Limit)
	}
	m.record(report{m.opts.Name, own, now})
}

// nextPressure returns the pressure of a node. A level ends a little below where it begins, so
// that it does not change with every command.
func nextPressure(before pressure, used, limit int64) pressure {
	reserve, slack := limit/8, limit/16
	switch {
	case used >= limit+reserve, before == critical && used >= limit+reserve-slack:
		return critical
	case used >= limit, before != none && used >= limit-slack:
		return full
	}
	return none
}

// Hear records a peer's status. Nodes of older releases report no pressure.
func (m *Monitor) Hear(node string, status *peerv1.StatusResponse) {
	m.record(report{node, status.GetMemoryPressure(), time.Now()})
}

// record stores a report, drops those that have expired by then, and logs changes.
func (m *Monitor) record(r report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch _, had := m.reports[r.node]; {
	case r.pressure != none:
		if m.reports[r.node] = r; !had {
			m.log(r.node)
		}
	case had:
		delete(m.reports, r.node)
		m.opts.Log.Info().Str("peer", r.node).Msg("the node's in-memory state is below its limit again")
	}
	for node, other := range m.reports {
		if node != m.opts.Name && r.at.Sub(other.at) > reportLasts {
			delete(m.reports, node)
			m.opts.Log.Info().Str("peer", node).Msg("the node does not respond, so its memory limit no longer blocks writes")
		}
	}
	if len(m.reports) == 0 {
		m.ranked.Store(nil)
		return
	}
	m.ranked.Store(new(slices.SortedFunc(maps.Values(m.reports), func(a, b report) int {
		return cmp.Or(cmp.Compare(b.pressure, a.pressure), cmp.Compare(a.node, b.node))
	})))
}

// worst returns the report with the highest pressure among the nodes that have a replica of a shard,
// nil if there is none. This node must be one of them.
func (m *Monitor) worst(shard uint64) *report {
	if ranked := m.ranked.Load(); ranked != nil {
		for i, r := range *ranked {
			if r.node == m.opts.Name || m.opts.Hosts(r.node, shard) {
				return &(*ranked)[i]
			}
		}
	}
	return nil
}

func (m *Monitor) log(node string) {
	event := m.opts.Log.Warn()
	if node == m.opts.Name {
		event = m.opts.Log.Error().Int64("state_bytes", m.opts.Used()).Int64("state_limit_bytes", m.opts.Limit)
	}
	event.Msg((&api.MemoryError{Node: node}).Error())
}

// Pressure returns this node's pressure as of the last check.
func (m *Monitor) Pressure() peerv1.MemoryPressure {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reports[m.opts.Name].pressure
}

// Alarms returns the sorted names of the nodes that are at their limit.
func (m *Monitor) Alarms() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.reports))
}
