package rpc

import (
	"context"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect/overview"
	"github.com/conclavehq/conclave/rpc/inspect/sentence"
)

// quotaFindings returns the findings about the quotas of a scan's namespace.
func (h *inspectHandler) quotaFindings(s *overview.Scan) (found []*conclavev1.Finding) {
	for _, a := range h.rights.QuotaAlarms(s.Viewer) {
		if a.ID != s.Reader.Namespace().ID {
			continue
		}
		if a.NearSize {
			summary := "Namespace {} is near its size quota"
			usage := ""
			if a.UsedBytes > 0 {
				usage = fmt.Sprintf("It is at %d%%. ", a.UsedBytes*100/a.MaxBytes)
			}
			if a.RejectsJobs {
				summary = "Namespace {} is near its size quota, so new jobs are rejected"
			}
			if a.OverSize {
				summary = "Namespace {} is over its size quota, so new jobs and keys are rejected"
			}
			if a.RejectsLocks {
				summary = "Namespace {} is over its size quota, so new locks, jobs and keys are rejected"
			}
			found = append(found, &conclavev1.Finding{
				Kind: conclavev1.Finding_KIND_SIZE_QUOTA, Critical: a.OverSize, Summary: sentence.New(summary, a.Name),
				Detail: sentence.New(usage + "Finish jobs, purge done and dead ones, delete keys and compact, or raise --max-size"),
			})
		}
		if a.Throttled {
			found = append(found, &conclavev1.Finding{
				Kind: conclavev1.Finding_KIND_WRITE_QUOTA, Summary: sentence.New("Namespace {} is over its write quota, so writes are delayed", a.Name),
				Detail: sentence.New("--max-writes is {} per second", a.MaxWrites),
			})
		}
	}
	return found
}

// reachedLimits returns a sentence for each limit that rejects writes in a scan's namespace.
func (h *inspectHandler) reachedLimits(ctx context.Context, s *overview.Scan) (limits []*conclavev1.Sentence) {
	for _, f := range h.quotaFindings(s) {
		if f.GetCritical() || f.GetKind() == conclavev1.Finding_KIND_WRITE_QUOTA {
			limits = append(limits, f.GetSummary())
		}
	}
	status := h.rights.StatusFor(ctx, h.cluster.Status())
	if len(status.NoSpace)+len(status.NoMemory) == 0 {
		return limits
	}
	for _, shard := range h.cluster.Placement().Shards {
		if status.Placed && shard.ID == s.Reader.Namespace().Shard {
			elsewhere := func(node string) bool {
				return !slices.ContainsFunc(shard.Replicas, func(r api.PlacedReplica) bool { return r.Node == node })
			}
			status.NoSpace, status.NoMemory = slices.DeleteFunc(status.NoSpace, elsewhere), slices.DeleteFunc(status.NoMemory, elsewhere)
		}
	}
	for _, alarm := range alarms(cluster.Status{NoSpace: status.NoSpace, NoMemory: status.NoMemory, MostMemory: status.MostMemory}) {
		limits = append(limits, sentence.New("{}", alarm))
	}
	return limits
}
