package testkit

import (
	"sync/atomic"

	"github.com/conclavehq/conclave/internal/api/condition"
)

// Fitness is a fake for the condition of a node. The zero value is a node that is well.
type Fitness struct {
	condition atomic.Value
	stale     atomic.Bool
}

// Set sets the result of Condition.
func (f *Fitness) Set(c condition.Condition) { f.condition.Store(c) }

// SetStale sets the result of Stale for all shards.
func (f *Fitness) SetStale(stale bool) { f.stale.Store(stale) }

// Condition is that of cluster.Cluster.
func (f *Fitness) Condition() condition.Condition {
	c, _ := f.condition.Load().(condition.Condition)
	return c
}

// Stale is that of cluster.Cluster.
func (f *Fitness) Stale(uint64) bool { return f.stale.Load() }
