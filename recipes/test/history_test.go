package test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/model"
)

// subjects describes a record's grant or instance, or each of its partitions.
func subjects(r *logv1.HistoryRecord) (all []string) {
	subject := fmt.Sprint(r.Thing, " ", r.Name, " ", r.InstanceId, " slot ", r.GetSlot(), " token ", r.Token, " lease ", r.LeaseId, " since ", r.Card.GetSinceMs())
	for _, p := range r.Partitions {
		for n := p.First; n <= p.Last; n++ {
			all = append(all, fmt.Sprint(subject, " partition ", n))
		}
	}
	if all == nil {
		return []string{subject}
	}
	return all
}

func present(state *model.State, names ...string) map[string]bool {
	all := map[string]bool{}
	for _, name := range names {
		recipes.Present(state.Reader(walkNamespace), name, func(r *logv1.HistoryRecord) {
			for _, subject := range subjects(r) {
				all[subject] = true
			}
		})
	}
	return all
}

// checkEnds requires one record for each thing that a command has ended, and none for those that remain.
func checkEnds(t *testing.T, cmd *logv1.Command, before, after map[string]bool, events []*queryv1.Event) {
	t.Helper()
	ended := map[string]int{}
	for _, event := range events {
		if r := event.GetHistory(); r.GetType() == logv1.HistoryRecord_TYPE_ENDED {
			for _, subject := range subjects(r) {
				if ended[subject]++; after[subject] || r.Cause == "" {
					t.Fatalf("%v has recorded an end of %s: %v", cmd, subject, r)
				}
			}
		}
	}
	for subject := range before {
		if !after[subject] && ended[subject] != 1 {
			t.Fatalf("%v has ended %s, with %d records", cmd, subject, ended[subject])
		}
	}
}

// Promise R15, for instances and partitions. The walks have the locks and the elections.
func TestEveryEndIsRecorded(t *testing.T) {
	state, random, causes := model.New(), rand.New(rand.NewPCG(1, 1)), map[string]bool{}
	for clock := core.Clock(1); clock < 600_000; clock += 1 + core.Clock(random.Int64N(200)) {
		lease, id := 1+random.Int64N(4), fmt.Sprint(random.IntN(3))
		cmd := &logv1.Command{NamespaceId: uint32(walkNamespace)}
		switch random.IntN(14) {
		case 0, 1:
			cmd.Body = &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: lease, TtlMs: 8000}}
		case 2:
			cmd.Body = &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: lease * random.Int64N(2)}}
		case 3:
			cmd.Body = &logv1.Command_RegisterInstance{RegisterInstance: &logv1.RegisterInstance{Instance: &logv1.Instance{Service: "a", Id: id, LeaseId: lease}, FormerLeaseIds: []int64{1}}}
		case 4:
			cmd.Body = &logv1.Command_DeregisterInstance{DeregisterInstance: &logv1.DeregisterInstance{Service: "a", Id: id, LeaseId: lease - 1}}
		case 5, 6:
			cmd.Body = &logv1.Command_JoinGroup{JoinGroup: &logv1.JoinGroup{Name: "a", Of: 7, Weight: 1, LeaseId: lease}}
		case 7:
			cmd.Body = &logv1.Command_LeaveGroup{LeaveGroup: &logv1.LeaveGroup{Name: "a", LeaseId: lease * random.Int64N(2)}}
		case 8:
			cmd.Body = &logv1.Command_BreakMembership{BreakMembership: &logv1.BreakMembership{Name: "a", LeaseId: lease * random.Int64N(2), Now: random.IntN(2) == 0}}
		case 9:
			yield := &logv1.YieldPartitions{Name: "a", LeaseId: lease}
			recipes.Present(state.Reader(walkNamespace), "a", func(r *logv1.HistoryRecord) {
				if r.LeaseId == lease && r.Partitions != nil {
					yield.Partitions = append(yield.Partitions, &logv1.PartitionRange{First: r.Partitions[0].First, Last: r.Partitions[0].First, Token: r.Token})
				}
			})
			cmd.Body = &logv1.Command_YieldPartitions{YieldPartitions: yield}
		default:
			cmd.Body = &logv1.Command_ExpireTimers{ExpireTimers: &logv1.ExpireTimers{}}
		}
		before := present(state, "a")
		_, events := state.Apply(cmd, clock, int64(clock))
		checkEnds(t, cmd, before, present(state, "a"), events)
		for _, event := range events {
			causes[fmt.Sprint(event.GetHistory().GetThing(), " ", event.GetHistory().GetCause())] = true
		}
	}
	for _, cause := range []string{
		"SERVICE deregistered", "SERVICE registered again", "SERVICE session expired", "SERVICE session closed",
		"PARTITION yielded", "PARTITION left", "PARTITION broken", "PARTITION session expired", "PARTITION session closed",
	} {
		if !causes["THING_"+cause] {
			t.Errorf("no record has the cause %s", cause)
		}
	}
}

// A session that is released in steps loses a lock at once to a request, whose user has not ended it.
func TestARequestIsNotBlamedForAnEndedSession(t *testing.T) {
	state := model.New()
	apply := func(cmd *logv1.Command) []*queryv1.Event {
		cmd.NamespaceId = uint32(walkNamespace)
		_, events := state.Apply(cmd, 1, 1)
		return events
	}
	acquire := func(lease int64, n int, user string) []*queryv1.Event {
		return apply(&logv1.Command{UserName: user, Body: &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{Name: fmt.Sprint(1000 + n), LeaseId: lease}}})
	}
	for lease := range int64(2) {
		apply(&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: 1 + lease, TtlMs: 8000}}})
	}
	for n := range 1500 {
		acquire(1, n, "former")
	}
	apply(&logv1.Command{Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: 1}}})
	events := acquire(2, 1499, "next")
	if i := slices.IndexFunc(events, func(e *queryv1.Event) bool { return e.GetLost() != nil }); i < 0 || events[i].GetLost().GetUser() != "" {
		t.Errorf("want a loss without a user, got %v", events)
	}
}

// Clients close their own sessions without a reason, so another user's revocation gets one.
func TestARevocationByAnotherUserHasAReason(t *testing.T) {
	for user, want := range map[uint64]string{1: "", 2: "revoked by another user"} {
		state, namespace := model.New(), uint32(walkNamespace)
		state.Apply(&logv1.Command{NamespaceId: namespace, User: 1, Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: 7, TtlMs: 8000}}}, 1, 1)
		_, events := state.Apply(&logv1.Command{NamespaceId: namespace, User: user, Sessions: true, Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: 7}}}, 2, 2)
		if len(events) != 1 || events[0].GetLease().GetReason() != want {
			t.Errorf("user %d: want the reason %q, got %v", user, want, events)
		}
	}
}
