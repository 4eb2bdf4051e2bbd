package overview

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/inspect"
)

// namespace answers the queries of an overview.
type namespace struct {
	elections []*queryv1.ElectionInfo
	queues    []*queryv1.QueueStats
	schedules []*queryv1.ScheduleInfo
	services  []*queryv1.ServiceSummary
	graph     *queryv1.GetWaitGraphResult
	sample    inspect.Sample
}

func (n *namespace) Query(_ context.Context, _ uint64, _ api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	a := &queryv1.Answer{}
	switch q.GetBody().(type) {
	case *queryv1.Query_ListElections:
		a.Body = &queryv1.Answer_ListElections{ListElections: &queryv1.ListElectionsResult{Elections: n.elections}}
	case *queryv1.Query_ListQueues:
		a.Body = &queryv1.Answer_ListQueues{ListQueues: &queryv1.ListQueuesResult{Queues: n.queues}}
	case *queryv1.Query_ListSchedules:
		a.Body = &queryv1.Answer_ListSchedules{ListSchedules: &queryv1.ListSchedulesResult{Schedules: n.schedules}}
	case *queryv1.Query_ListServices:
		a.Body = &queryv1.Answer_ListServices{ListServices: &queryv1.ListServicesResult{Services: n.services}}
	case *queryv1.Query_GetWaitGraph:
		a.Body = &queryv1.Answer_GetWaitGraph{GetWaitGraph: n.graph}
	}
	return a, nil
}

func TestFindings(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	cycle := func(lasted time.Duration, anyOf int32) *queryv1.GetWaitGraphResult {
		return &queryv1.GetWaitGraphResult{
			Mutexes: []*queryv1.WaitGraphMutex{
				{Mutex: &queryv1.MutexInfo{Name: "a", Waiting: 1, Used: 2, AnyOf: anyOf}, WaitedSinceMs: ago(time.Hour)},
				{Mutex: &queryv1.MutexInfo{Name: "b", Waiting: 1}, WaitedSinceMs: ago(lasted)},
			},
			Waits: []*logv1.Blocked{{LeaseId: 1, Holds: "a", WaitsFor: "b"}, {LeaseId: 2, Holds: "b", WaitsFor: "a"}},
		}
	}
	leaderless := inspect.Sample{Elections: inspect.Table[inspect.Election]{{Name: "e"}: {Leaderless: 1}, {NamespaceID: 7, Name: "other"}: {Leaderless: 1}}}
	for name, c := range map[string]struct {
		namespace
		want string
	}{
		"empty":           {},
		"no leader":       {namespace{sample: leaderless}, "NO_LEADER e"},
		"new leader":      {namespace{sample: leaderless, elections: []*queryv1.ElectionInfo{{Name: "e"}}}, ""},
		"no instance":     {namespace{sample: inspect.Sample{Services: inspect.Table[inspect.Service]{{Name: "web"}: {Unavailable: 1}}}}, "NO_INSTANCE web"},
		"all draining":    {namespace{services: []*queryv1.ServiceSummary{{Service: "web", Instances: 2}, {Service: "up", Instances: 2, Serving: 1}}}, "NO_INSTANCE! web"},
		"failing":         {namespace{schedules: []*queryv1.ScheduleInfo{{Name: "s", Problem: "the queue is full"}}}, "SCHEDULE_FAILING! s"},
		"missed":          {namespace{schedules: []*queryv1.ScheduleInfo{{Name: "s", Missed: 1, LastMissedMs: ago(time.Minute)}}}, "SCHEDULE_MISSED s"},
		"missed long ago": {namespace{schedules: []*queryv1.ScheduleInfo{{Name: "s", Missed: 1, LastMissedMs: ago(2 * time.Hour)}}}, ""},
		"readers' cycle":  {namespace{graph: cycle(time.Minute, 0)}, "WAIT_CYCLE! a"},
		"brief cycle":     {namespace{graph: cycle(time.Second, 0)}, ""},
		"semaphore":       {namespace{graph: cycle(time.Minute, 2)}, ""},
		"stalled or paused": {namespace{queues: []*queryv1.QueueStats{
			{Queue: "hung", Ready: 1, Claimed: 1, Workers: 1, StalledMs: new(int64(400_000))},
			{Queue: "slow", Ready: 1, Claimed: 1, Workers: 1, StalledMs: new(int64(1000))},
			{Queue: "paused", Ready: 1, OldestReadyMs: 60_000, Pause: &logv1.QueuePause{SinceMs: ago(time.Minute)}},
			{Queue: "forgotten", Pause: &logv1.QueuePause{SinceMs: ago(2 * time.Hour)}},
		}}, "STALLED_QUEUE hung, PAUSED_QUEUE forgotten"},
		"critical first": {namespace{queues: []*queryv1.QueueStats{
			{Queue: "idle", Ready: 1, OldestReadyMs: 60_000}, {Queue: "new", Ready: 1, OldestReadyMs: 1000},
			{Queue: "busy", Ready: 1, OldestReadyMs: 60_000, Workers: 1}, {Queue: "failed", Dead: 1},
		}}, "DEAD_JOBS! failed, NO_WORKER idle"},
	} {
		viewer, err := (*auth.Guard)(nil).Viewer(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		scan := Scan{Reader: inspect.NewReader(t.Context(), &c.namespace, api.Namespace{}, MaxScanned), Viewer: viewer, Now: now, Sample: &c.sample}
		var got []string
		for _, f := range scan.Overview(0).GetFindings() {
			got = append(got, fmt.Sprint(strings.TrimPrefix(f.GetKind().String(), "KIND_"), map[bool]string{true: "!"}[f.GetCritical()], " ", f.GetResource().GetName()))
		}
		if got := strings.Join(got, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// endless has ever more drained queues, and one with a dead job after them.
type endless struct{ namespace }

func (n *endless) Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	if q.GetListQueues() == nil {
		return n.namespace.Query(ctx, shard, read, q)
	}
	page := &queryv1.ListQueuesResult{Queues: []*queryv1.QueueStats{{Queue: "drained"}}, More: true}
	if q.GetListQueues().GetInUse() {
		page = &queryv1.ListQueuesResult{Queues: []*queryv1.QueueStats{{Queue: "mail", Dead: 1}}}
	}
	return &queryv1.Answer{Body: &queryv1.Answer_ListQueues{ListQueues: page}}, nil
}

func TestTruncatedOverview(t *testing.T) {
	viewer, err := (*auth.Guard)(nil).Viewer(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		from     inspect.Querier
		findings int64
		want     string
	}{
		"complete": {&namespace{}, 0, ""},
		"queues":   {&endless{}, 1, "some of more than 100,000 queue names"},
		"locks":    {&namespace{graph: &queryv1.GetWaitGraphResult{Truncated: true}}, 0, "some contended locks or outboxes, because there are too many"},
	} {
		scan := Scan{Reader: inspect.NewReader(t.Context(), c.from, api.Namespace{}, 10), Viewer: viewer, Sample: &inspect.Sample{}}
		if got := scan.Overview(0); got.GetTotalFindings() != c.findings || strings.Join(got.GetUnexamined(), "; ") != c.want {
			t.Errorf("%s: %d findings, and %q was not examined", name, got.GetTotalFindings(), got.GetUnexamined())
		}
	}
}
