package cluster_test

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A backup becomes a new cluster with the same keys, in which nobody holds what they held at
// the time of the backup, or got later. Promises R2, R3
func TestRestoredCluster(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	a := r.nodes[0]
	propose := func(n *node, command *logv1.Command) *logv1.Result {
		t.Helper()
		result, err := n.Propose(within(t), shard, command)
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	propose(a, openLease(1))
	propose(a, openLease(2))
	early := propose(a, acquire(1, "early")).GetAcquireMutex().GetToken()
	a.put("k", "saved")
	var backup bytes.Buffer
	if err := a.Backups().Backup(within(t), &backup); err != nil {
		t.Fatal(err)
	}
	a.put("k", "later")
	late := propose(a, acquire(2, "late")).GetAcquireMutex().GetToken()

	for _, n := range r.nodes {
		n.kill()
		n.Config.Dir = filepath.Join(t.TempDir(), "restored")
		cut := bytes.NewReader(backup.Bytes()[:backup.Len()-1])
		if err := cluster.Restore(within(t), n.Config, cut); err == nil {
			t.Error("a damaged backup is restored")
		}
		if err := cluster.Restore(within(t), n.Config, bytes.NewReader(backup.Bytes())); err != nil {
			t.Fatal(err)
		}
		if err := cluster.Restore(within(t), n.Config, bytes.NewReader(backup.Bytes())); err == nil || !strings.Contains(err.Error(), "is not empty") {
			t.Errorf("a second restore into one directory: %v", err)
		}
	}
	startAll(t, r.nodes...)
	for _, n := range r.nodes {
		n.wantValue("k", "saved", api.ReadOptions{})
	}
	for name, token := range map[string]int64{"early": early, "late": late} {
		if propose(a, guarded(name, token)).GetRefusal() == nil || propose(a, release(name, token)).GetRefusal() == nil {
			t.Errorf("the old holder of %q passes for the current one", name)
		}
	}
	propose(a, openLease(3))
	if refusal := propose(a, acquire(3, "early")).GetRefusal(); refusal.GetHolder() == nil {
		t.Errorf("promise T5: the mutex of a holder that may be disconnected is not held: %v", refusal)
	}
	propose(a, &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_BreakMutex{BreakMutex: &logv1.BreakMutex{Name: "early"}}})
	if token := propose(a, acquire(3, "early")).GetAcquireMutex().GetToken(); token < late+1_000_000 {
		t.Errorf("token %d after %d", token, late)
	}
	for _, id := range []uint64{1, shard} {
		_, hashes, err := a.Hash(within(t), id)
		if err != nil || len(hashes) != 3 || hashes[0].Hash == "" || hashes[0].Hash != hashes[1].Hash || hashes[0].Hash != hashes[2].Hash {
			t.Errorf("hashes of shard %d: %v, %v", id, hashes, err)
		}
	}
}
