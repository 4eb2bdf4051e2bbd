package statemachine

import (
	"testing"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// A batch takes effect only directly after the one that it follows, so Raft may drop any entry in flight
// and the leader may propose any again. That also holds across a restart.
func TestBatchesKeepTheirOrder(t *testing.T) {
	r := open(t, t.TempDir())
	r.update(claim(1, 5, 0))
	propose := func(epoch, id, follows uint64, clock int64) {
		r.update(dbsm.Entry{Index: r.Applied() + 1, Cmd: entry.Append(nil,
			&logv1.Header{Epoch: epoch, ClockMs: clock, BatchId: id, Follows: follows, Format: entry.ChainedFormat},
			&logv1.Command{NamespaceId: 1, Body: &logv1.Command_Put{Put: &logv1.Put{Key: []byte("k"), Value: []byte{byte(id)}}}})})
	}
	propose(5, 'a', 0, 10)
	propose(5, 'c', 'b', 30) // b was dropped
	if got := r.get("k"); got != "a" || r.Clock() != 10 || r.results['c'] != nil {
		t.Fatalf("a batch overtook a dropped one: value %q, clock %d, results %v", got, r.Clock(), r.results['c'])
	}
	r = r.reopen()
	propose(5, 'b', 'a', 40)
	propose(5, 'c', 'b', 41)
	propose(5, 'b', 'a', 42) // duplicates
	propose(5, 'c', 'b', 43)
	for i, id := range []uint64{'a', 'b', 'c'} {
		if got, want := r.results[id][0].GetRevision(), int64(firstRevision+1+i); got != want {
			t.Errorf("batch %c has revision %d, want %d", rune(id), got, want)
		}
	}
	if r.Applied() != 7 || r.Clock() != 41 {
		t.Errorf("applied index %d, clock %d", r.Applied(), r.Clock())
	}

	// The callers of a deposed leader learn that their batch was not applied. Promise T2
	r.update(claim(8, 6, 41))
	propose(5, 'e', 'd', 50)
	if results := r.results['e']; len(results) != 1 || results[0].GetRefusal().GetReason() != logv1.Reason_REASON_STALE_EPOCH {
		t.Errorf("a batch of an earlier epoch: %v", results)
	}
}
