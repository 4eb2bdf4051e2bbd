package quota

import (
	"fmt"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
)

// A fast producer could pass the rest of a quota between two measurements. So jobs and results are checked
// against an estimate, which adds what was admitted since. Keys and locks are checked against the measured size.

// Level is how much of a resource is in use.
type Level uint8

// The levels.
const (
	Normal Level = iota
	High
	Full
)

// jobPercent has the part of a quota above which the space for jobs has each level.
var jobPercent = [...]int64{High: 90, Full: 95}

// rejectionLasts is how long a rejected job that still would not fit causes an alarm.
const rejectionLasts = time.Minute

// rejection is the last job that did not fit.
type rejection struct {
	bytes int64
	at    time.Time
}

// HasSizeQuota reports whether the namespace's size is limited. The tenant may be nil.
func (t *Tenant) HasSizeQuota() bool { return t.quota().GetMaxBytes() > 0 }

// Admit adds a command to the estimate. The tenant may be nil.
func (t *Tenant) Admit(bytes int64) {
	if t.HasSizeQuota() {
		t.size.admitted.Add(bytes)
	}
}

// exceeds reports whether a size is above a percentage of the quota. The tenant may be nil.
func (t *Tenant) exceeds(size, percent int64) bool {
	above := func(quota int64) bool { return quota > 0 && size > quota-quota/100*(100-percent) }
	// The record follows the catalog after a pause, and a raised quota must admit the next write.
	return above(t.quota().GetMaxBytes()) && above(t.monitor.catalog.NamespaceByID(t.record.Load().GetId()).GetQuota().GetMaxBytes())
}

// JobSpace returns the level of the space for jobs, if bytes are added. The tenant may be nil.
func (t *Tenant) JobSpace(bytes int64) Level {
	for level := Full; level > Normal && t != nil; level-- {
		if t.exceeds(t.size.estimate()+bytes, jobPercent[level]) {
			return level
		}
	}
	return Normal
}

// RejectJobs returns the error for jobs of a size that are rejected from a level on. The estimate includes deleted
// records, so the error is an overload, which clients retry, until a reclaim has shown that it is right.
func (t *Tenant) RejectJobs(bytes int64, from Level) error {
	t.size.wanted.Store(&rejection{bytes, time.Now()})
	t.monitor.wanting.Store(t, nil)
	name := t.record.Load().GetName()
	if !t.exceeds(t.size.settled.Load()+bytes, jobPercent[from]) {
		return &api.QuotaError{RetryAfter: measurePause + 50*time.Millisecond, Message: fmt.Sprintf(
			"namespace %q is near its size quota, and the space of its deleted data is being reclaimed; try again", name)}
	}
	t.rejectedBySize.Add(1)
	t.monitor.alarmed.LoadOrStore(t, nil)
	return &api.QuotaError{Message: fmt.Sprintf("namespace %q uses %d bytes, and new jobs may fill only %d%% of its size quota of %d; "+
		"finish jobs, purge done and dead ones or let their retention end, or raise --max-size", name, t.size.used.Load(), jobPercent[from], t.quota().GetMaxBytes())}
}

// wantedBytes returns the size of the last rejected jobs, or 0 if that was long ago.
func (t *Tenant) wantedBytes() int64 {
	if r := t.size.wanted.Load(); r != nil && time.Since(r.at) < rejectionLasts {
		return r.bytes
	}
	return 0
}

// JobsAtLimit reports whether no job fits. The tenant may be nil.
func (t *Tenant) JobsAtLimit() bool {
	return t != nil && t.exceeds(t.size.settled.Load(), jobPercent[High])
}

// rejectsJobs reports whether no job fits, or the last rejected jobs still would not.
func (t *Tenant) rejectsJobs() bool {
	return t.exceeds(t.size.settled.Load()+t.wantedBytes(), jobPercent[High])
}

// HoldsResults reports whether a result of a size must be the last one: the space for jobs is full, and the
// namespace is not below its watermark. The tenant may be nil.
func (t *Tenant) HoldsResults(bytes int64) bool {
	return t.JobSpace(bytes) == Full && t.size.fullAt.Reached(bytes, t.size.settled.Load(), Allowance(t.quota().GetMaxBytes()))
}
