package quota

import (
	"fmt"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
)

// A fast producer could pass the rest of a quota between two measurements, and its retained jobs would then
// stop the locks. So jobs and results are checked against an estimate, which adds what was admitted since.

// jobsLimit returns the size that new jobs may not exceed, and resultsLimit that from which results use the reserve.
func jobsLimit(quota int64) int64    { return quota / 10 * 9 }
func resultsLimit(quota int64) int64 { return quota / 20 * 19 }

// HasSizeQuota reports whether the namespace's size is limited. The tenant may be nil.
func (t *Tenant) HasSizeQuota() bool { return t.quota().GetMaxBytes() > 0 }

// Admit adds a command to the estimate. The tenant may be nil.
func (t *Tenant) Admit(bytes int64) {
	if t.HasSizeQuota() {
		t.size.admitted.Add(bytes)
	}
}

// exceeds reports whether a size is above a part of the quota.
func (t *Tenant) exceeds(size int64, part func(quota int64) int64) bool {
	if size <= part(t.quota().GetMaxBytes()) {
		return false
	}
	// The record follows the catalog after a pause, and a raised quota must admit the next write.
	quota := t.monitor.catalog.NamespaceByID(t.record.Load().GetId()).GetQuota().GetMaxBytes()
	return quota > 0 && size > part(quota)
}

// CheckJobs returns why new jobs of a size do not fit, or nil. The estimate includes deleted records, so the error
// is an overload, which clients retry, until a reclaim has shown that it is right. The next steps of acked jobs
// have the limit of results. The tenant may be nil.
func (t *Tenant) CheckJobs(bytes int64, nextSteps bool) error {
	limit := jobsLimit
	if nextSteps {
		limit = resultsLimit
	}
	if !t.HasSizeQuota() || !t.exceeds(t.size.estimate()+bytes, limit) {
		return nil
	}
	t.size.wanted.Store(bytes)
	t.monitor.wanting.Store(t, nil)
	name := t.record.Load().GetName()
	if !t.exceeds(t.size.settled.Load()+bytes, limit) {
		return &api.QuotaError{RetryAfter: measurePause + 50*time.Millisecond, Message: fmt.Sprintf(
			"namespace %q is near its size quota, and the space of its deleted data is being reclaimed; try again", name)}
	}
	t.rejectedBySize.Add(1)
	return &api.QuotaError{Message: fmt.Sprintf("namespace %q uses %d bytes, and new jobs may fill only 90%% of its size quota of %d; "+
		"finish jobs, purge done and dead ones or let their retention end, or raise --max-size", name, t.size.used.Load(), t.quota().GetMaxBytes())}
}

// JobsAtLimit reports whether no job fits. The tenant may be nil.
func (t *Tenant) JobsAtLimit() bool {
	return t.HasSizeQuota() && t.exceeds(t.size.settled.Load(), jobsLimit)
}

// ResultsAtLimit reports whether a result of a size would use the reserve. The tenant may be nil.
func (t *Tenant) ResultsAtLimit(bytes int64) bool {
	return t.HasSizeQuota() && t.exceeds(t.size.estimate()+bytes, resultsLimit)
}
