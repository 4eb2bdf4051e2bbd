package inspect

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/stats"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// fakeCluster has one data shard, whose namespaces all have the same queues and elections.
type fakeCluster struct {
	namespaces        []uint32
	queues, elections []string // sorted
	leader            string
	applied           uint64
	remote            bool
	operations        stats.Operations
	// jobs has the counts of the queues that are not drained. If it is nil, each has a ready job.
	jobs map[string]*queryv1.QueueStats
}

func (f *fakeCluster) queue(name string) *queryv1.QueueStats {
	if f.jobs == nil {
		return &queryv1.QueueStats{Queue: name, Ready: 1, EnqueuedTotal: 1, OldestReadyMs: 1000}
	}
	return &queryv1.QueueStats{Queue: name, Ready: f.jobs[name].GetReady(), Dead: f.jobs[name].GetDead(), EnqueuedTotal: 1}
}

func (*fakeCluster) ReadShards(context.Context, api.ReadOptions) error { return nil }

func (f *fakeCluster) Status() cluster.Status {
	return cluster.Status{Shards: []api.ShardStatus{{Shard: 2, Leader: f.leader, Applied: f.applied, Remote: f.remote}}}
}

func (f *fakeCluster) Stats() cluster.Stats {
	return cluster.Stats{Operations: map[uint64]*stats.Operations{2: &f.operations}}
}

func (f *fakeCluster) Query(_ context.Context, _ uint64, _ api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	switch {
	case q.GetListNamespaces() != nil:
		list := &queryv1.ListNamespacesResult{}
		for _, id := range f.namespaces {
			list.Namespaces = append(list.Namespaces, &logv1.Namespace{Id: id, Name: fmt.Sprint("ns", id), ShardId: 2, State: logv1.Namespace_STATE_ACTIVE})
		}
		return &queryv1.Answer{Body: &queryv1.Answer_ListNamespaces{ListNamespaces: list}}, nil
	case q.GetListQueues() != nil:
		page := &queryv1.ListQueuesResult{}
		for _, name := range f.queues {
			if page.More = len(page.Queues) == int(q.GetListQueues().GetLimit()); page.More {
				break
			}
			if name > q.GetListQueues().GetAfter() && (!q.GetListQueues().GetInUse() || f.jobs[name] != nil) {
				page.Queues = append(page.Queues, f.queue(name))
			}
		}
		return &queryv1.Answer{Body: &queryv1.Answer_ListQueues{ListQueues: page}}, nil
	case q.GetGetQueue() != nil:
		return &queryv1.Answer{Body: &queryv1.Answer_GetQueue{GetQueue: &queryv1.GetQueueResult{Stats: f.queue(q.GetGetQueue().GetQueue())}}}, nil
	case q.GetListElections() != nil:
		page := &queryv1.ListElectionsResult{}
		for _, name := range f.elections {
			page.Elections = append(page.Elections, &queryv1.ElectionInfo{Name: name})
		}
		return &queryv1.Answer{Body: &queryv1.Answer_ListElections{ListElections: page}}, nil
	}
	return &queryv1.Answer{}, nil
}

// sampling returns a function that takes a sample some time after the previous one.
func sampling(t *testing.T, f *fakeCluster) func(after time.Duration) *Sample {
	s, now := NewSampler(f, zerolog.Nop()), time.Unix(1000, 0)
	return func(after time.Duration) *Sample {
		now = now.Add(after)
		if err := s.sample(t.Context(), now); err != nil {
			t.Fatal(err)
		}
		return s.Latest()
	}
}

func total[R row[R]](t Table[R]) (sum R) {
	for _, r := range t {
		sum = sum.Plus(r)
	}
	return sum
}

func TestRowsAreBoundedAndSumsComplete(t *testing.T) {
	f := &fakeCluster{leader: "a"}
	for id := range uint32(MaxNamespaces + 5) {
		f.namespaces = append(f.namespaces, id+1)
	}
	for i := range pageSize + 1 {
		f.queues = append(f.queues, fmt.Sprintf("q%05d", i))
	}
	sample := sampling(t, f)(0)
	if len(sample.Queues) != MaxNames+MaxNamespaces+1 || len(sample.Namespaces) != MaxNamespaces+1 {
		t.Errorf("%d rows of queues and %d of namespaces", len(sample.Queues), len(sample.Namespaces))
	}
	hidden := sample.Restrict(func(uint32) bool { return false }).Queues
	if want := int64(len(f.namespaces) * len(f.queues)); total(sample.Queues).Ready != want || len(hidden) != 1 || hidden[Key{}].Ready != want {
		t.Errorf("%d ready jobs, and %v without names; want %d", total(sample.Queues).Ready, hidden, want)
	}
}

func TestResourceKeepsItsRow(t *testing.T) {
	f := &fakeCluster{leader: "a", namespaces: []uint32{1}, queues: []string{"z"}}
	sample := sampling(t, f)
	sample(0)
	f.queues = nil
	for i := range MaxNames {
		f.queues = append(f.queues, fmt.Sprintf("a%05d", i))
	}
	f.queues = append(f.queues, "z", "\xff")
	if rows := sample(0).Queues; rows[Key{1, "ns1", "z"}].Enqueued != 1 || rows[Key{1, "ns1", ""}].Ready != 2 {
		t.Errorf("z has %+v, and the rest %+v", rows[Key{1, "ns1", "z"}], rows[Key{1, "ns1", ""}])
	}
}

func numbered(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("a%06d", i))
	}
	return names
}

func TestQueuesWithJobsGetRowsFirst(t *testing.T) {
	for _, drained := range []int{MaxNames, maxQueues + 1} {
		f := &fakeCluster{leader: "a", namespaces: []uint32{1}, queues: append(numbered(drained), "mail"), jobs: map[string]*queryv1.QueueStats{}}
		sample, mail := sampling(t, f), Key{1, "ns1", "mail"}
		sample(0)
		f.jobs["mail"] = &queryv1.QueueStats{Ready: 3}
		if got := total(sample(time.Second).Queues).Ready; got != 3 {
			t.Errorf("behind %d queues: %d ready jobs before the queue has a row", drained, got)
		}
		if rows := sample(time.Second).Queues; rows[mail].Ready != 3 || total(rows).Ready != 3 || len(rows) != MaxNames+1 {
			t.Errorf("behind %d queues: %+v in %d rows with the sum %+v", drained, rows[mail], len(rows), total(rows))
		}
		delete(f.jobs, "mail")
		for range 2 {
			if row := sample(time.Hour).Queues[mail]; row.Enqueued != 1 {
				t.Errorf("behind %d queues: the queue lost its row to an empty one", drained)
			}
		}
	}
}

func TestRowsDoNotFlap(t *testing.T) {
	f := &fakeCluster{leader: "a", namespaces: []uint32{1}, queues: append(numbered(MaxNames), "z")}
	sample, z := sampling(t, f), Key{1, "ns1", "z"}
	sample(0)
	want := func(step string, after time.Duration, named bool) {
		t.Helper()
		sample(after)
		if _, got := sample(0).Queues[z]; got != named {
			t.Errorf("%s: z has a row: %v", step, got)
		}
	}
	want("all are busy", time.Hour, false)
	f.jobs = map[string]*queryv1.QueueStats{"z": {Ready: 1}}
	want("the others are briefly empty", time.Minute, false)
	want("they stay empty", keepRankFor, true)
	f.jobs = nil
	want("they are busy again", time.Hour, true)
}

func TestDeadJobsGetARowAtOnce(t *testing.T) {
	f := &fakeCluster{leader: "a", namespaces: []uint32{1}, queues: append(numbered(MaxNames), "z")}
	sample := sampling(t, f)
	sample(0)
	f.jobs = map[string]*queryv1.QueueStats{"z": {Dead: 1}}
	sample(time.Second)
	if rows := sample(time.Second).Queues; rows[Key{1, "ns1", "z"}].Dead != 1 || total(rows).Dead != 1 {
		t.Errorf("z has %+v of %+v", rows[Key{1, "ns1", "z"}], total(rows))
	}
}

func TestResourceOfANewNamespaceHasARow(t *testing.T) {
	f := &fakeCluster{leader: "a", queues: []string{"q"}}
	for id := range uint32(MaxNamespaces + 1) {
		f.namespaces = append(f.namespaces, id+1)
	}
	if row := sampling(t, f)(0).Queues[Key{MaxNamespaces + 1, fmt.Sprint("ns", MaxNamespaces+1), "q"}]; row.Ready != 1 {
		t.Errorf("its row is %+v", row)
	}
}

func TestVanishedElection(t *testing.T) {
	f := &fakeCluster{leader: "a", namespaces: []uint32{1, 2}, elections: []string{"e"}}
	sample := sampling(t, f)
	want := func(step string, after time.Duration, leaderless int64, rows int) {
		t.Helper()
		if got := sample(after).Elections; total(got).Leaderless != leaderless || len(got) != rows {
			t.Errorf("%s: %v", step, got)
		}
	}
	want("with leaders", 0, 0, 2)
	f.leader = ""
	want("the shard has no leader", time.Minute, 0, 0)
	f.leader, f.elections = "a", nil
	want("vanished", time.Minute, 2, 2)
	f.namespaces = f.namespaces[:1]
	want("a namespace is deleted", time.Minute, 1, 1)
	want("forgotten", RememberFor, 0, 0)
}

// The log clock does not advance without commits.
func TestJobAgesInIdleShard(t *testing.T) {
	f := &fakeCluster{leader: "a", namespaces: []uint32{1}, queues: []string{"q"}}
	sample := sampling(t, f)
	sample(0)
	idle := total(sample(time.Minute).Queues).Oldest
	f.applied++
	if busy := total(sample(time.Minute).Queues).Oldest; idle != 61*time.Second || busy != time.Second {
		t.Errorf("%v without a commit, and %v after one", idle, busy)
	}
}

func TestLossesOutlastTheirNamespace(t *testing.T) {
	f := &fakeCluster{leader: "a", namespaces: []uint32{1, 2}}
	sample := sampling(t, f)
	f.operations.Losses.Add(2, Losses{Sessions: 3})
	sample(0)
	f.operations.Losses.Add(2, Losses{Sessions: 1})
	if got := sample(0).Losses; got[Key{2, "ns2", ""}].Sessions != 4 || len(got) != 2 {
		t.Errorf("%v", got)
	}
	f.namespaces = f.namespaces[:1]
	if got := sample(0).Losses; got[Key{}].Sessions != 4 || len(got) != 2 {
		t.Errorf("after the deletion: %v", got)
	}
}

func TestRemoteShardsAreNotSampled(t *testing.T) {
	f := &fakeCluster{namespaces: []uint32{1}, queues: []string{"q"}, elections: []string{"e"}, leader: "n1"}
	sample := sampling(t, f)
	if s := sample(time.Second); len(s.Queues) != 1 || len(s.Elections) != 1 {
		t.Fatalf("with a replica: %v", s)
	}
	f.remote = true
	if s := sample(time.Second); len(s.Queues)+len(s.Elections)+len(s.Namespaces)+len(s.commits) != 0 {
		t.Errorf("without a replica: %v", s)
	}
}
