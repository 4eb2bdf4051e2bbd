package cluster_test

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Promise R12: cancellations and separate requests are in a backup, and no retry revives a grant that the restore has ended.
func TestRequestsAfterARestore(t *testing.T) {
	testtier.Slow(t)
	n := newRig(t, 1).nodes[0]
	propose := func(command *logv1.Command) *logv1.Result {
		t.Helper()
		result, err := n.Propose(within(t), shard, command)
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	const held, waiting, canceled, early = 1, 2, 3, 4
	request := func(sequence uint64) *logv1.Result {
		command := acquire(1, "m")
		command.RequestId = &logv1.RequestId{Client: "c", Sequence: sequence}
		command.GetAcquireMutex().Separate, command.GetAcquireMutex().WaitMs = true, -1
		return propose(command)
	}
	cancel := func(sequence uint64) {
		t.Helper()
		body := &logv1.Command_CancelRequest{CancelRequest: &logv1.CancelRequest{Client: "c", Sequence: sequence}}
		if refusal := propose(&logv1.Command{NamespaceId: namespace, Body: body}).GetRefusal(); refusal != nil {
			t.Fatalf("canceling request %d: %v", sequence, refusal)
		}
	}
	propose(openLease(1))
	token, ticket := request(held).GetAcquireMutex().GetToken(), request(waiting).GetAcquireMutex().GetTicket()
	if token == 0 || ticket == 0 || request(canceled).GetAcquireMutex().GetPosition() != 2 {
		t.Fatal("the separate requests of one session do not wait for each other")
	}
	cancel(canceled)
	cancel(early)

	var backup bytes.Buffer
	if err := n.Backups().Backup(within(t), &backup); err != nil {
		t.Fatal(err)
	}
	n.kill()
	n.Config.Dir = filepath.Join(t.TempDir(), "restored")
	if err := cluster.Restore(within(t), n.Config, bytes.NewReader(backup.Bytes())); err != nil {
		t.Fatal(err)
	}
	startAll(t, n)

	if retry := request(held); retry.GetAcquireMutex().GetToken() != token || !retry.GetLost() {
		t.Errorf("the retry of a granted request got %v", retry)
	}
	if retry := request(waiting); retry.GetAcquireMutex().GetTicket() != ticket {
		t.Errorf("the retry of a wait got %v", retry)
	}
	cancel(held)
	cancel(waiting)
	for _, sequence := range []uint64{held, waiting, canceled, early} {
		if retry := request(sequence); retry.GetRefusal().GetReason() != logv1.Reason_REASON_CANCELED {
			t.Errorf("the retry of canceled request %d got %v", sequence, retry)
		}
	}
	propose(openLease(2))
	if refusal := propose(acquire(2, "m")).GetRefusal(); refusal.GetToken() != token {
		t.Errorf("promise T5: the hold of a client that may be disconnected does not linger: %v", refusal)
	}
}
