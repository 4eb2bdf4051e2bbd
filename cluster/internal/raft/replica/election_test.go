package replica

import (
	"errors"
	"testing"

	"github.com/lni/dragonboat/v4"
)

// The failover monitor asks every replica for the end of its log, also one that a move is starting.
func TestLogEndOfAStartingReplica(t *testing.T) {
	r := &Replica{host: &Host{raft: newRaftHost(new(dragonboat.NodeHost))}}
	r.machine = newHosted(nil, r, 1)
	if end, err := r.LogEnd(); err == nil {
		t.Errorf("before Open, the log ends at %v", end)
	}
	r.machine.openErr = errors.New("damaged")
	close(r.machine.opened)
	if end, err := r.LogEnd(); err == nil {
		t.Errorf("after a failed Open, the log ends at %v", end)
	}
}
