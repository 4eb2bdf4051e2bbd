package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var lossScenarios = []Scenario{
	{Name: "loss-stream", Workload: history.RecipeScenarios, Proves: []string{"R6"}, run: reportLosses},
}

// lossStreamFor limits a loss stream, because its node can lose power without closing it.
const lossStreamFor = 20 * time.Second

// watchLosses opens a session's loss stream at one node, without the SDK, whose renewals would hide a missing
// report. The returned function waits for the loss of the grant with a name, and returns all losses until then.
func (t *trial) watchLosses(s *conclave.Session) func(last string) []*conclavev1.Lost {
	ctx, cancel := context.WithTimeout(t.ctx, lossStreamFor)
	t.cleanup(func(context.Context) { cancel() })
	leases := conclavev1connect.NewLeaseServiceClient(t.rawClient(), anyOf(t, t.load.cfg.Endpoints...))
	stream, err := leases.WatchLease(ctx, &conclavev1.WatchLeaseRequest{Namespace: t.name, LeaseId: int64(s.ID())})
	if err != nil {
		t.OK(errors.Join(errAbandoned, err))
	}
	t.cleanup(func(context.Context) { _ = stream.Close() })
	receive := func() []*conclavev1.Lost {
		if !stream.Receive() {
			t.OK(errors.Join(errAbandoned, stream.Err()))
		}
		return stream.Msg().GetLost()
	}
	all := receive() // the first message confirms that the stream is open
	return func(last string) []*conclavev1.Lost {
		for len(all) == 0 || all[len(all)-1].GetName() != last {
			all = append(all, receive()...)
		}
		return all
	}
}

// reportLosses breaks a session's locks, hands over its term, and cancels, buries and kicks its jobs.
func reportLosses(t *trial) {
	ctx, admin, s := t.ctx, t.sdk, t.session("holder")
	user := ""
	if t.load.cfg.Profile != nil {
		user = "root"
	}
	var want, got []string
	describe := func(kind conclavev1.Lost_Kind, name, cause, reason, actor, user string) string {
		return fmt.Sprintf("%v %s: %s for %q by %q as %q", kind, name, cause, reason, actor, user)
	}
	expect := func(kind conclavev1.Lost_Kind, name, cause, reason, actor string) {
		want = append(want, describe(kind, name, cause, reason, actor, user))
	}
	breakLock := func(name string, opts ...conclave.MutexOption) {
		hold := must(s.Mutex(name, opts...).Lock(ctx))
		must(admin.Mutex(name).Break(ctx, "stuck", "operator", conclave.OnlyToken(hold.Token())))
		expect(conclavev1.Lost_KIND_MUTEX, name, "broken", "stuck", "operator")
	}
	claim := func(queue string) conclave.JobID {
		must(admin.Queue(queue).Enqueue(ctx, nil))
		return must(s.Worker(queue, conclave.WithClaimFor(time.Hour)).Claim(ctx, 1))[0].ID
	}
	steps := []func(){
		func() { breakLock("shared", conclave.Shared()) },
		func() {
			must(s.Election("e").Campaign(ctx, "holder"))
			must(admin.Election("e").HandOver(ctx, "", "maintenance", "operator"))
			expect(conclavev1.Lost_KIND_ELECTION, "e", "handed over", "maintenance", "operator")
		},
		func() {
			t.OK(admin.Queue("canceled").Cancel(ctx, claim("canceled"), "obsolete"))
			expect(conclavev1.Lost_KIND_CLAIM, "canceled", "canceled", "obsolete", "")
		},
		func() {
			t.OK(admin.Queue("buried").Bury(ctx, claim("buried"), "poison"))
			expect(conclavev1.Lost_KIND_CLAIM, "buried", "buried", "poison", "")
		},
		func() {
			_, _, err := admin.Queue("kicked").KickClaimedJobs(ctx, []conclave.JobID{claim("kicked")})
			t.OK(err)
			expect(conclavev1.Lost_KIND_CLAIM, "kicked", "kicked", "", "")
		},
	}
	losses := t.watchLosses(s)
	for _, i := range t.rand.Perm(len(steps)) {
		steps[i]()
	}
	breakLock("exclusive")
	for _, lost := range losses("exclusive") {
		got = append(got, describe(lost.GetKind(), lost.GetName(), lost.GetCause(), lost.GetReason(), lost.GetActor(), lost.GetUser()))
	}
	t.Equal("R6", "the reports on the loss stream", got, want)
}
