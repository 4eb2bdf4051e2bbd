package quota

import (
	"maps"
	"testing"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// reporting is a state whose changes the test sets.
type reporting struct {
	replica.State
	changed map[uint32]struct{}
	files   uint64
}

func (r *reporting) TakeChanged() (taken map[uint32]struct{}) {
	taken, r.changed = r.changed, nil
	return taken
}

func (r *reporting) FilesVersion() uint64 { return r.files }

const manyTenants = 10_000

// limitedNamespaces returns manyTenants namespaces in shard 2.
func limitedNamespaces() (all []*logv1.Namespace) {
	for id := range uint32(manyTenants) {
		all = append(all, &logv1.Namespace{Id: id, ShardId: 2, State: logv1.Namespace_STATE_ACTIVE, Quota: &logv1.Quota{MaxBytes: 1}})
	}
	return all
}

func TestOnlyChangedTenantsAreDue(t *testing.T) {
	var m Monitor
	state := &reporting{}
	want := func(after string, count int) map[uint32]*Tenant {
		t.Helper()
		due := m.shards[2].takeDue(state)
		if len(due) != count {
			t.Fatalf("%d are due after %s, want %d", len(due), after, count)
		}
		return due
	}
	m.follow(limitedNamespaces())
	want("the start", manyTenants)
	want("no change", 0)

	state.changed = map[uint32]struct{}{7: {}, manyTenants: {}}
	want("writes of a tenant and of another namespace", 1)

	reloaded := limitedNamespaces()
	reloaded[7].Quota.MaxBytes++
	m.follow(reloaded)
	want("a new limit", 1)

	m.shards[2].setReplica(new(replica.Replica))
	want("a new replica", manyTenants)

	refreshed := make(map[uint32]*Tenant)
	for range manyTenants / refreshedAtOnce {
		state.files++
		maps.Copy(refreshed, want("a flush", refreshedAtOnce))
	}
	if len(refreshed) != manyTenants {
		t.Errorf("continual flushes refreshed %d tenants", len(refreshed))
	}
}

// BenchmarkIdleRound measures a round in a shard with 10,000 idle tenants.
func BenchmarkIdleRound(b *testing.B) {
	var m Monitor
	m.follow(limitedNamespaces())
	s, state := m.shards[2], &reporting{}
	s.takeDue(state)
	for b.Loop() {
		s.takeDue(state)
	}
}
