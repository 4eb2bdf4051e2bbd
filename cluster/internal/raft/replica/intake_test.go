package replica

import (
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

func TestIntakeKeepsAPrefixOfTheEntries(t *testing.T) {
	var h Host
	admitted := func(sizes ...int) int {
		m := pb.Message{Type: pb.Replicate}
		for _, size := range sizes {
			m.Entries = append(m.Entries, pb.Entry{Cmd: make([]byte, size)})
		}
		batch := pb.MessageBatch{Requests: []pb.Message{m}}
		if !h.intake.admit(&batch) {
			return -1
		}
		return len(batch.Requests[0].Entries)
	}
	unlimited := admitted(60, 60, 1)
	h.LimitEntries(true, 100)
	first := admitted(60, 130, 1) // an entry can exceed any limit
	h.LimitEntries(true, 100)
	second := admitted(10, 1)
	if taken := h.LimitEntries(false, 0); taken != 10 {
		t.Errorf("it took %d bytes", taken)
	}
	if h.DropMessages(true, []uint64{0}); admitted(1) != 1 {
		t.Error("it drops the messages of an exempt shard")
	}
	h.DropMessages(true, []uint64{2})
	if dropped := admitted(); unlimited != 3 || first != 2 || second != 1 || dropped != -1 {
		t.Errorf("got %d entries without a limit, %d and %d with one, and %d while dropping", unlimited, first, second, dropped)
	}
}
