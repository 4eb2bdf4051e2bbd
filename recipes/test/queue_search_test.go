package test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// search returns the IDs of all pages of a search.
func (w *queueWorld) search(q *queryv1.SearchJobs) (ids []uint64) {
	q.Queue = worldQueue
	for {
		page := w.ask(&queryv1.Query{Body: &queryv1.Query_SearchJobs{SearchJobs: q}}).GetSearchJobs()
		for _, j := range page.GetJobs() {
			ids = append(ids, j.GetJobId())
		}
		if q.After = page.GetNext(); q.After == nil {
			return ids
		}
	}
}

// The dead jobs are dense in one range of IDs and sparse in the others, which newestJobs must adapt to.
func TestSearchAndGroupDeadJobs(t *testing.T) {
	w := bulkWorld(t)
	var dead, timeouts []uint64
	for id := uint64(1); id <= 1500; id++ {
		w.fill(1, &logv1.Enqueue{Body: fmt.Appendf(nil, "Invoice-%d.", id)})
		if id%211 != 1 && (id < 300 || id > 500) {
			continue
		}
		reason := "bounced"
		if dead = append(dead, id); id%3 == 0 {
			reason, timeouts = "timeout", append(timeouts, id)
		}
		w.must(&logv1.Command{Body: &logv1.Command_BuryJob{BuryJob: &logv1.BuryJob{Queue: worldQueue, JobId: id, Reason: reason}}})
	}
	slices.Reverse(dead)
	slices.Reverse(timeouts)
	const isDead, isReady = logv1.JobState_JOB_STATE_DEAD, logv1.JobState_JOB_STATE_READY
	for name, test := range map[string]struct {
		query *queryv1.SearchJobs
		want  []uint64
	}{
		"small pages": {&queryv1.SearchJobs{State: isDead, Limit: 3}, dead},
		"one page":    {&queryv1.SearchJobs{State: isDead, Limit: 1000}, dead},
		"by error":    {&queryv1.SearchJobs{State: isDead, Limit: 7, Error: proto.String("timeout")}, timeouts},
		"by body":     {&queryv1.SearchJobs{State: isDead, Limit: 7, Contains: "invoice-333."}, []uint64{333}},
		"ready":       {&queryv1.SearchJobs{State: isReady, Limit: 2, Contains: "invoice-14"}, slices.Concat([]uint64{14}, span(140, 149), span(1400, 1477), span(1479, 1499))},
	} {
		if diff := cmp.Diff(test.want, w.search(test.query)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}

	grouped := w.ask(&queryv1.Query{Body: &queryv1.Query_GroupDeadJobs{GroupDeadJobs: &queryv1.GroupDeadJobs{Queue: worldQueue}}}).GetGroupDeadJobs()
	var got []string
	for _, group := range grouped.GetGroups() {
		got = append(got, fmt.Sprint(group.GetError(), group.GetJobs()))
	}
	want := []string{fmt.Sprint("bounced", len(dead)-len(timeouts)), fmt.Sprint("timeout", len(timeouts))}
	if !slices.Equal(got, want) || grouped.GetExamined() != int64(len(dead)) {
		t.Errorf("got %v of %d jobs, want %v", got, grouped.GetExamined(), want)
	}
}

func span(first, last uint64) (ids []uint64) {
	for id := first; id <= last; id++ {
		ids = append(ids, id)
	}
	return ids
}

func TestListQueuesInUse(t *testing.T) {
	w := bulkWorld(t)
	for _, queue := range []string{"a", "a", "a-drained", "ab", "c", "d-drained", "e"} {
		w.must(&logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: queue}}})
	}
	for _, queue := range []string{"a-drained", "d-drained"} {
		w.must(&logv1.Command{Body: &logv1.Command_CancelJobs{CancelJobs: &logv1.CancelJobs{Queue: queue, JobIds: []uint64{1}}}})
	}
	w.must(&logv1.Command{Body: &logv1.Command_BuryJob{BuryJob: &logv1.BuryJob{Queue: "c", JobId: 1}}})
	for _, queue := range []string{"b", "c", "f"} {
		w.must(&logv1.Command{Body: &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: queue, LeaseId: 1, WaitMs: -1}}})
	}
	for _, limit := range []int32{1, 2, 100} {
		var got []string
		for query, more := (&queryv1.ListQueues{InUse: true, Limit: limit}), true; more; {
			page := w.ask(&queryv1.Query{Body: &queryv1.Query_ListQueues{ListQueues: query}}).GetListQueues()
			for _, q := range page.GetQueues() {
				got, query.After = append(got, q.GetQueue()), q.GetQueue()
			}
			more = page.GetMore()
		}
		if want := []string{"a", "ab", "b", "c", "e", "f"}; !slices.Equal(got, want) {
			t.Errorf("in pages of %d: got %q, want %q", limit, got, want)
		}
	}
}
