package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Promise R2: the tokens and job IDs of a recreated namespace are above all earlier ones of that name.
// A watch from its first revision sees the jump, and an import still keeps the revisions of its source.
func TestRecreatedNamespace(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	create := func(name string) (propose func(*logv1.Command) *logv1.Result, where api.Namespace) {
		t.Helper()
		if _, err := r.nodes[0].CreateNamespace(within(t), name, api.NamespaceOptions{}); err != nil {
			t.Fatal(err)
		}
		where, err := r.nodes[1].Namespace(within(t), name)
		if err != nil {
			t.Fatal(err)
		}
		return func(cmd *logv1.Command) *logv1.Result {
			t.Helper()
			cmd.NamespaceId = where.ID
			result, err := r.nodes[1].Propose(within(t), where.Shard, cmd)
			if err != nil || result.GetRefusal() != nil {
				t.Fatalf("%v: %v, %v", cmd, result, err)
			}
			return result
		}, where
	}
	var lastToken int64
	var lastJob uint64
	for _, imports := range []bool{false, false, true, false} {
		propose, where := create("blue")
		head := int64(1)
		if imports {
			head = propose(&logv1.Command{Body: &logv1.Command_ImportKeys{ImportKeys: &logv1.ImportKeys{
				Source: "etcd", ExpectedRevision: 1, Part: &logv1.ImportPart{First: true, Last: true, Revision: 50, Key: []byte{0}, RangeEnd: []byte{0}},
			}}}).GetRevision()
		}
		if revision := propose(openLease(1)).GetRevision(); revision != head || imports && head != 50 {
			t.Fatalf("the namespace is at revision %d, and was at %d", revision, head)
		}
		watcher, err := r.nodes[1].Watch(within(t), where.Shard, feed.WatchRequest{Namespace: where.ID, Key: []byte("k"), StartRevision: head + 1})
		if err != nil {
			t.Fatal(err)
		}
		put := propose(putCommand("k", "v")).GetRevision()
		if batch, err := watcher.Next(within(t)); err != nil || len(batch.Events) != 1 || batch.Events[0].GetKv().GetModRevision() != put {
			t.Errorf("the watch has %v, %v instead of the put at revision %d", batch, err, put)
		}
		watcher.Close()
		token := propose(acquire(1, "m")).GetAcquireMutex().GetToken()
		job := propose(&logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: "q"}}}).GetEnqueue().GetJobId()
		if put <= lastToken || token != put+1 || job <= lastJob || token >= 1<<53 {
			t.Errorf("revision %d, token %d and job %d follow token %d and job %d", put, token, job, lastToken, lastJob)
		}
		lastToken, lastJob = token, job
		if err := r.nodes[2].Tables().DeleteNamespace(within(t), "blue"); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, patience, func(context.Context) error {
			if _, known := r.nodes[1].LocalNamespace("blue"); known {
				return api.ErrUnavailable
			}
			return nil
		})
	}
	if propose, _ := create("green"); propose(putCommand("k", "v")).GetRevision() != 2 {
		t.Error("a new name does not begin at revision 1")
	}
}

// Promise R2: job IDs also rise if an import or a restore has set the revision of a recreated namespace.
// A request that writes nothing does not move the revision, which would end an import.
func TestRecreatedNamespaceIsFilled(t *testing.T) {
	n := newRig(t, 1).nodes[0]
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var where api.Namespace
	propose := func(cmd *logv1.Command) *logv1.Result {
		t.Helper()
		var err error
		where, err = n.Namespace(within(t), "blue")
		check(where, err)
		cmd.NamespaceId = where.ID
		result, err := n.Propose(within(t), where.Shard, cmd)
		check(result, err)
		return result
	}
	enqueue := func() uint64 {
		return propose(&logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: "q"}}}).GetEnqueue().GetJobId()
	}
	var last uint64
	rises := func(after string, job uint64) {
		t.Helper()
		if job <= last {
			t.Errorf("after %s, job %d follows job %d", after, job, last)
		}
		last = job
		check(nil, n.Tables().DeleteNamespace(within(t), "blue"))
	}
	check(n.CreateNamespace(within(t), "blue", api.NamespaceOptions{}))
	rises("the creation", enqueue())

	check(n.CreateNamespace(within(t), "blue", api.NamespaceOptions{}))
	for _, cmd := range []*logv1.Command{acquire(404, "m"), {Body: &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte("k")}}}} {
		if result := propose(cmd); result.GetRevision() != 1 {
			t.Errorf("%v has moved the revision: %v", cmd, result)
		}
	}
	propose(putCommand("k", "v"))
	propose(&logv1.Command{Body: &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte("k")}}})
	for _, abandon := range []bool{false, true} {
		if result := propose(&logv1.Command{Body: &logv1.Command_RestoreNamespace{
			RestoreNamespace: &logv1.RestoreNamespace{Attempt: 1, Abandon: abandon},
		}}); result.GetRefusal() != nil {
			t.Fatal(result)
		}
	}
	rises("a failed restore", enqueue())

	check(n.CreateNamespace(within(t), "blue", api.NamespaceOptions{}))
	if result := propose(&logv1.Command{Body: &logv1.Command_ImportKeys{ImportKeys: &logv1.ImportKeys{
		Source: "etcd", ExpectedRevision: 1, Part: &logv1.ImportPart{First: true, Last: true, Revision: 4e15, Key: []byte{0}, RangeEnd: []byte{0}},
	}}}); result.GetRefusal() != nil {
		t.Fatal(result)
	}
	rises("an import that is ahead of the clock", enqueue())

	// The leader's commands for a schedule do not have the first revision.
	var backup bytes.Buffer
	source, err := n.Namespace(within(t), "default")
	check(source, err)
	check(n.Propose(within(t), source.Shard, &logv1.Command{NamespaceId: source.ID, Body: &logv1.Command_PutSchedule{PutSchedule: &logv1.PutSchedule{
		Name: "s", DueMs: time.Now().UnixMilli(), Schedule: &logv1.Schedule{Cron: "@every 1s", Job: &logv1.Enqueue{Queue: "q"}},
	}}}))
	check(nil, n.Backups().BackupNamespace(within(t), "default", 0, &backup))
	restoredAt, err := n.Backups().RestoreNamespace(within(t), "blue", 1, &backup)
	check(restoredAt, err)
	where, err = n.Namespace(within(t), "blue")
	check(where, err)
	var newest uint64
	testkit.Eventually(t, patience, func(context.Context) error {
		answer, err := n.Query(within(t), where.Shard, api.ReadOptions{}, &queryv1.Query{
			NamespaceId: where.ID, Body: &queryv1.Query_PeekJobs{PeekJobs: &queryv1.PeekJobs{Queue: "q", State: logv1.JobState_JOB_STATE_READY}},
		})
		if err != nil || answer.GetRevision() == restoredAt {
			return fmt.Errorf("the schedule has not run: %v, %w", answer, err)
		}
		for _, job := range answer.GetPeekJobs().GetJobs() {
			newest = max(newest, job.GetJobId())
		}
		return nil
	})
	rises("the restore of a schedule", newest)
}
