package test

import (
	"fmt"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/barrier"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/lease"
	"github.com/conclavehq/conclave/recipes/model"
	"github.com/conclavehq/conclave/recipes/mutex"
	"github.com/conclavehq/conclave/recipes/partition"
)

func getLease(tx core.Tx, q *queryv1.GetLease) (*queryv1.GetLeaseResult, *logv1.Refusal) {
	return lease.GetLease(tx, q)
}

func TestCostOfOwnGrantsDoesNotDependOnOtherSessions(t *testing.T) {
	costs := func(sessions int64) [2]cost {
		s := &meterState{model: model.New()}
		for id := int64(1); id <= sessions; id++ {
			measure(t, s, lease.GrantLease, &logv1.GrantLease{LeaseId: id, TtlMs: 10_000})
			measure(t, s, mutex.AcquireLocks, &logv1.AcquireLocks{LeaseId: id, Ask: 1, Parts: []*logv1.LockPart{{Name: "m", Units: 1}}})
			measure(t, s, barrier.EnterBarrier, &logv1.EnterBarrier{LeaseId: id, Name: "b", Parties: int32(sessions), WaitMs: -1})
			measure(t, s, partition.JoinGroup, &logv1.JoinGroup{LeaseId: id, Name: "g", Of: 4, Weight: 1})
		}
		listed, list := measure(t, s, getLease, &queryv1.GetLease{LeaseId: sessions, Grants: true})
		own, check := measure(t, s, getLease, &queryv1.GetLease{LeaseId: sessions, Check: listed.GetGrants()})
		if len(listed.GetGrants()) != 3 || len(own.GetLost()) != 0 {
			t.Errorf("the session has %v, and lost %v", listed.GetGrants(), own.GetLost())
		}
		return [2]cost{list, check}
	}
	if few, many := costs(10), costs(1000); few != many {
		t.Errorf("%+v with 10 sessions, %+v with 1000", few, many)
	}
}

func TestGrantsAreListedInPages(t *testing.T) {
	const holds = 10_003
	s := &meterState{model: model.New()}
	measure(t, s, lease.GrantLease, &logv1.GrantLease{LeaseId: 1, TtlMs: 10_000})
	for i := range holds {
		measure(t, s, mutex.AcquireMutex, &logv1.AcquireMutex{LeaseId: 1, Name: fmt.Sprintf("%05d", i)})
	}
	first, _ := measure(t, s, getLease, &queryv1.GetLease{LeaseId: 1, Grants: true})
	rest, _ := measure(t, s, getLease, &queryv1.GetLease{LeaseId: 1, Grants: true, GrantsFrom: first.GetNextGrants()})
	if len(first.GetGrants()) != 10_000 || len(rest.GetGrants()) != 3 || rest.GetGrants()[0].GetName() != "10000" || rest.GetNextGrants() != nil {
		t.Errorf("%d grants, and then %v", len(first.GetGrants()), rest)
	}
}
