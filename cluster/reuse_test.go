package cluster_test

import (
	"testing"

	"github.com/conclavehq/conclave/cluster"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Promise R2: the tokens and job IDs of a recreated namespace are above all earlier ones of that name.
// A watch from its first revision sees the jump, and an import still keeps the revisions of its source.
func TestRecreatedNamespace(t *testing.T) {
	r := newRig(t, 3)
	create := func(name string) (propose func(*logv1.Command) *logv1.Result, where cluster.Namespace) {
		t.Helper()
		if _, err := r.nodes[0].CreateNamespace(within(t), name); err != nil {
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
		if err := r.nodes[2].DeleteNamespace(within(t), "blue"); err != nil {
			t.Fatal(err)
		}
		eventually(t, func() error {
			if _, known := r.nodes[1].LocalNamespace("blue"); known {
				return cluster.ErrUnavailable
			}
			return nil
		})
	}
	if propose, _ := create("green"); propose(putCommand("k", "v")).GetRevision() != 2 {
		t.Error("a new name does not begin at revision 1")
	}
}
