package auth

import (
	"fmt"
	"math"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// Promise A2: a denied wait leaves neither a wait nor a grant, even if it began before authentication
// was enabled, or its user has regained the permission.
func TestWithdraw(t *testing.T) {
	c := inprocess.Alone(t)
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	enable(t, c)
	where, err := c.Namespace(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	current, err := g.latest(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	root, refusal := current.holder(certificateOf("root"), false)
	if refusal != nil {
		t.Fatal(refusal)
	}
	propose := func(cmd *logv1.Command) *logv1.Result {
		t.Helper()
		cmd.NamespaceId, cmd.Rights = where.ID, math.MaxUint64
		result, err := c.Propose(t.Context(), where.Shard, cmd)
		if err != nil || result.GetRefusal() != nil {
			t.Fatal(cmd, result, err)
		}
		return result
	}
	leases := int64(0)
	open := func() int64 {
		leases++
		propose(&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: leases, TtlMs: 3_600_000}}})
		return leases
	}
	owns := func(lease int64) []string {
		t.Helper()
		answer, err := c.Query(t.Context(), where.Shard, api.ReadOptions{}, &queryv1.Query{
			NamespaceId: where.ID, Body: &queryv1.Query_GetLease{GetLease: &queryv1.GetLease{LeaseId: lease}},
		})
		if err != nil {
			t.Fatal(err)
		}
		return answer.GetGetLease().GetLease().GetOwns()
	}
	waits := func(name string, lease int64) []*logv1.Command {
		return []*logv1.Command{
			{Body: &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{Name: name, LeaseId: lease, WaitMs: -1}}},
			{Body: &logv1.Command_AcquireLocks{AcquireLocks: &logv1.AcquireLocks{
				Parts: []*logv1.LockPart{{Name: name + "/slots", Units: 2, Room: 3}, {Name: name + "/other"}}, Ask: 1, LeaseId: lease, WaitMs: -1,
			}}},
			{Body: &logv1.Command_Campaign{Campaign: &logv1.Campaign{Name: name, LeaseId: lease, WaitMs: -1}}},
			{Body: &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: name, LeaseId: lease, WaitMs: -1}}},
		}
	}
	for _, user := range []uint64{0, root.GetId()} {
		for _, granted := range []bool{false, true} {
			name, holder, waiter := fmt.Sprint(user, "-", granted), open(), open()
			propose(&logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: name}}})
			for _, cmd := range waits(name, holder) {
				propose(cmd)
			}
			byTicket := make(map[int64]*logv1.Command)
			for _, cmd := range waits(name, waiter) {
				cmd.User = user
				byTicket[propose(cmd).GetRevision()] = cmd
			}
			want := 4
			if granted {
				want++ // one wait is for two mutexes
				propose(&logv1.Command{Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: holder}}})
			}
			before := owns(waiter)
			for ticket, cmd := range byTicket {
				if err := g.Withdraw(t.Context(), where.Shard, cmd, ticket); err != nil {
					t.Fatal(err)
				}
			}
			if after := owns(waiter); len(before) != want || len(after) != 0 {
				t.Errorf("user %d: the session had %q, and has %q", user, before, after)
			}
		}
	}
}
