package test

import (
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/lease"
	"github.com/conclavehq/conclave/recipes/queue"
)

// claimedInSets claims 1,200 jobs, which is more than one step of a session's end releases. It then acks
// job 2, and extends job 70, which so gets records of its own. It returns the IDs of those that are still claimed.
func claimedInSets(t *testing.T) (s *tally, ids []uint64) {
	s = newTally(t)
	s.must("grant-lease id=1 ttl=1h")
	for id := range uint64(1200) {
		if s.must("enqueue queue=q"); id+1 != 2 {
			ids = append(ids, id+1)
		}
	}
	receipt := s.must("claim-jobs queue=q lease=1 max=1000").GetClaimJobs().GetJobs()[0].GetReceipt()
	s.must("claim-jobs queue=q lease=1 max=1000")
	s.must("ack-job queue=q job=2 receipt=%d", receipt)
	s.must("extend-claim queue=q job=70 receipt=%d", receipt)
	if sets, owned := len(s.state.Records(1, keys.JobClaimSet)), len(s.state.Records(1, keys.LeaseOwns)); sets != 20 || owned != 21 {
		t.Fatalf("there are %d sets and %d possessions", sets, owned)
	}
	return s, ids
}

func TestClaimSetsAreListedByJob(t *testing.T) {
	s, want := claimedInSets(t)
	var claimed, granted []uint64
	for after := uint64(0); len(claimed) <= len(want); after = claimed[len(claimed)-1] {
		page, _ := queue.PeekJobs(s.state.Reader(1), &queryv1.PeekJobs{Queue: "q", State: logv1.JobState_JOB_STATE_CLAIMED, AfterJobId: after, Limit: 50})
		if len(page.GetJobs()) == 0 {
			break
		}
		for _, job := range page.GetJobs() {
			claimed = append(claimed, job.GetJobId())
		}
	}
	lease, _ := lease.GetLease(s.state.Reader(1), &queryv1.GetLease{LeaseId: 1, Grants: true})
	for _, grant := range lease.GetGrants() {
		granted = append(granted, grant.GetJobId())
	}
	if slices.Sort(granted); !slices.Equal(claimed, want) || !slices.Equal(granted, want) {
		t.Errorf("%d jobs are listed as claimed, and %d as grants; want %d", len(claimed), len(granted), len(want))
	}
}

func TestClaimSetsLeaveNothing(t *testing.T) {
	for name, end := range map[string]func(*tally){
		"expired": func(s *tally) { s.expire(31_000) },
		"revoked": func(s *tally) { s.must("revoke-lease id=1") },
	} {
		s, claimed := claimedInSets(t)
		end(s)
		for range 4 {
			s.expire(1000)
		}
		q, _ := queue.GetQueue(s.state.Reader(1), &queryv1.GetQueue{Queue: "q"})
		if stats := q.GetStats(); stats.GetClaimed() != 0 || stats.GetReady()+stats.GetDelayed() != int64(len(claimed)) {
			t.Errorf("%s: %v", name, stats)
		}
		for _, table := range []keys.Table{keys.JobClaimSet, keys.LeaseOwns} {
			if left := len(s.state.Records(1, table)); left > 0 {
				t.Errorf("%s: table %x has %d records", name, table, left)
			}
		}
	}
}
