package statemachine

import (
	"fmt"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Promise T4: after each step of a large session's end, a replica restarts, another recovers from a
// snapshot, the leader changes and a backup is restored. All of them finish the cleanup.
func TestSessionCleanupSurvives(t *testing.T) {
	testtier.Slow(t)
	steady, restarted := open(t, t.TempDir()), open(t, t.TempDir())
	commands := []*logv1.Command{grantLease(5, 60_000), grantLease(6, 60_000), acquire("z", 5, 0), acquire("z", 6, -1)}
	for i := range 2500 {
		commands = append(commands, acquire(fmt.Sprint("m", i), 5, 0))
	}
	commands = append(commands, &logv1.Command{NamespaceId: 1, Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: 5}}})
	guarded := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_Txn{Txn: &logv1.Txn{
		Guards: []*logv1.Guard{{Hold: &logv1.Guard_Mutex{Mutex: &logv1.MutexGuard{Name: "z", Token: 2}}}},
	}}}
	// step takes the next step, if the replica's leader would propose it.
	step := func(r *replica) (more bool) {
		if due, ok := r.NextDue(); !ok || due > r.Clock() {
			t.Fatalf("no step is due: %d, %v", due, ok)
		}
		same(t, "the guard", logv1.Reason_REASON_GUARD_FAILED, reason(r.do(guarded)[0]))
		return r.must(expire())[0].GetExpireTimers().GetMore()
	}
	steady.must(commands...)
	restarted.must(commands...)
	replicas, steps := []*replica{steady}, 0
	for more := true; more; steps++ {
		restored := open(t, t.TempDir())
		parts := steady.recordsOf()
		revision := steady.query(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}}).GetRevision()
		restored.must(restorePart(1, 0), restorePart(1, 1, parts...), restoreHead(1, 2, revision, steady.Clock()))
		for step(restored) {
		}
		same(t, "the next waiter", logv1.Reason_REASON_ALREADY_HELD, reason(restored.do(acquire("z", 6, 0))[0]))

		restarted = restarted.reopen()
		recovered := open(t, t.TempDir())
		recovered.recover(steady.snapshot())
		replicas = append(replicas, recovered)
		var hashes []string
		for _, r := range append([]*replica{restarted}, replicas...) {
			r.update(claim(r.Applied()+1, r.Epoch()+1, r.Clock()))
			more = step(r)
			hashes = append(hashes, r.hashAt(r.Applied()+1))
			same(t, "hashes", hashes[0], hashes[len(hashes)-1])
		}
	}
	same(t, "steps after the first", 2, steps)
	same(t, "the next waiter", logv1.Reason_REASON_ALREADY_HELD, reason(steady.do(acquire("z", 6, 0))[0]))
	steady.must(grantLease(5, 60_000))
}
