package test

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// TestRandomWalkOfRequests sends the separate requests of two sessions and their cancellations late, repeatedly and in
// any order. Promise R12
func TestRandomWalkOfRequests(t *testing.T) {
	testtier.Slow(t)
	var n *network
	met := walk(t, func(w *walker) *logv1.Command {
		if n == nil || n.walker != w {
			n = &network{walker: w}
		}
		return n.next()
	})
	checkReach(t, met, []string{"canceled before it arrived", "canceled while it waited", "canceled after its grant", "lost on a retry", "held on a retry", "waits for its own session"})
}

// network has the requests of which a copy may still arrive. Each has its number as its identity.
type network struct {
	*walker
	requests []*request
}

type request struct {
	cmd               *logv1.Command
	identity          string
	parts             int
	arrived, canceled bool
}

// next delivers a message, and returns a command that is about no request.
func (n *network) next() *logv1.Command {
	if len(n.requests) == 0 || n.rand.IntN(3) == 0 {
		n.requests = append(n.requests, n.newRequest())
	}
	recent := n.requests[max(0, len(n.requests)-8):]
	if q := recent[n.rand.IntN(len(recent))]; n.rand.IntN(4) > 0 {
		n.deliver(q)
	} else {
		n.cancel(q)
	}
	if i := len(n.requests) - 9; i >= 0 && !n.requests[i].canceled {
		n.cancel(n.requests[i])
	}
	holds, waits := n.byIdentity()
	for _, q := range recent {
		if has := holds[q.identity]; waits[q.identity] > 1 || has > q.parts || has > 0 && waits[q.identity] > 0 || q.canceled && has+waits[q.identity] > 0 {
			n.Fatalf("%v has %d grants and %d waits, and canceled is %v", q.cmd, has, waits[q.identity], q.canceled)
		}
	}

	cmd, lease, name := &logv1.Command{NamespaceId: uint32(walkNamespace)}, n.rand.Int64N(2)+1, string(rune('a'+n.rand.IntN(2)))
	switch n.rand.IntN(12) {
	case 0:
		cmd.Body = &logv1.Command_BreakMutex{BreakMutex: &logv1.BreakMutex{Name: name, Now: n.rand.IntN(2) == 0}}
	case 1:
		cmd.Body = &logv1.Command_HandOver{HandOver: &logv1.HandOver{Name: name, ToLeaseId: lease * n.rand.Int64N(2), Now: n.rand.IntN(2) == 0}}
	case 2, 3, 4:
		cmd.Body = &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: lease, TtlMs: 2000}}
	default:
		cmd.Body = &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: lease}}
	}
	return cmd
}

func (n *network) newRequest() *request {
	sequence := uint64(len(n.requests) + 1)
	q := &request{identity: fmt.Sprint(sequence), parts: 1, cmd: &logv1.Command{
		NamespaceId: uint32(walkNamespace), RequestId: &logv1.RequestId{Client: "c", Sequence: sequence, DoneBelow: max(sequence, 11) - 10},
	}}
	lease, name, card := n.rand.Int64N(2)+1, string(rune('a'+n.rand.IntN(2))), &logv1.Card{Identity: q.identity}
	switch wait := []int64{0, -1, -1, n.rand.Int64N(2000)}[n.rand.IntN(4)]; n.rand.IntN(3) {
	case 0:
		q.cmd.Body = &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{Name: name, LeaseId: lease, WaitMs: wait, Card: card, Separate: true, Reentrant: true}}
	case 1:
		parts := n.parts(name)
		q.parts = len(parts)
		q.cmd.Body = &logv1.Command_AcquireLocks{AcquireLocks: &logv1.AcquireLocks{Parts: parts, LeaseId: lease, Ask: sequence, WaitMs: wait, Card: card, Separate: true}}
	default:
		q.cmd.Body = &logv1.Command_Campaign{Campaign: &logv1.Campaign{Name: name, LeaseId: lease, WaitMs: wait, Card: card, Separate: true}}
	}
	return q
}

// deliver applies a copy of a request, and checks its result.
func (n *network) deliver(q *request) {
	own := q.cmd.GetAcquireMutex() != nil && n.mutex(q.cmd.GetAcquireMutex().GetName()).GetLeaseId() == q.cmd.GetAcquireMutex().GetLeaseId()
	result := n.apply(q.cmd.CloneVT())
	q.arrived = true
	reason := result.GetRefusal().GetReason()
	if q.canceled && reason == 0 || reason == logv1.Reason_REASON_ALREADY_HELD || reason == logv1.Reason_REASON_ALREADY_WAITING {
		n.Fatalf("%v got %v, and canceled is %v", q.cmd, result, q.canceled)
	}
	token := cmp.Or(result.GetAcquireMutex().GetToken(), result.GetAcquireLocks().GetToken(), result.GetCampaign().GetTerm())
	var ticket storagev1.TicketRecord
	if number := cmp.Or(result.GetAcquireMutex().GetTicket(), result.GetAcquireLocks().GetTicket(), result.GetCampaign().GetTicket()); number != 0 {
		r := n.state.Reader(walkNamespace)
		core.Load(r, core.TicketKey(r, number), &ticket)
		if token = ticket.GetToken(); own && !result.GetReplayed() {
			n.kinds["waits for its own session"]++
		}
	}
	holds, _ := n.byIdentity()
	if lost := token != 0 && holds[q.identity] < q.parts; lost != result.GetLost() {
		n.Fatalf("%v got %v, and has %d of %d grants", q.cmd, result, holds[q.identity], q.parts)
	} else if token != 0 && result.GetReplayed() {
		n.kinds[map[bool]string{true: "lost", false: "held"}[lost]+" on a retry"]++
	}
}

// cancel cancels a request, which must cost no other request its grant or wait.
func (n *network) cancel(q *request) {
	holds, waits := n.byIdentity()
	result := n.apply(&logv1.Command{NamespaceId: uint32(walkNamespace), Body: &logv1.Command_CancelRequest{
		CancelRequest: &logv1.CancelRequest{Client: "c", Sequence: q.cmd.GetRequestId().GetSequence()},
	}})
	if result.GetRefusal() != nil {
		n.Fatalf("canceling %v: %v", q.cmd, result)
	}
	holdsAfter, waitsAfter := n.byIdentity()
	if holdsAfter[q.identity]+waitsAfter[q.identity] > 0 {
		n.Fatalf("%v remains after its cancellation", q.cmd)
	}
	for _, other := range n.requests[max(0, len(n.requests)-10):] {
		if id := other.identity; other != q && (holdsAfter[id] < holds[id] || waits[id] > 0 && waitsAfter[id]+holdsAfter[id] == 0 && n.alive(leaseOf(other.cmd))) {
			n.Fatalf("canceling %v has ended %v", q.cmd, other.cmd)
		}
	}
	switch {
	case !q.arrived && !q.canceled:
		n.kinds["canceled before it arrived"]++
	case waits[q.identity] > 0:
		n.kinds["canceled while it waited"]++
	case holds[q.identity] > 0:
		n.kinds["canceled after its grant"]++
	}
	q.canceled = true
}

func leaseOf(cmd *logv1.Command) int64 {
	return cmp.Or(cmd.GetAcquireMutex().GetLeaseId(), cmd.GetAcquireLocks().GetLeaseId(), cmd.GetCampaign().GetLeaseId())
}

// byIdentity counts the grants and the waits in the state.
func (n *network) byIdentity() (holds, waits map[string]int) {
	type owned interface {
		UnmarshalVT([]byte) error
		GetLeaseId() int64
		GetCard() *logv1.Card
	}
	holds, waits = map[string]int{}, map[string]int{}
	count := func(into map[string]int, table keys.Table, blank func() owned) {
		for _, rec := range n.state.Records(walkNamespace, table) {
			item := blank()
			if n.decode(rec, item); item.GetLeaseId() != 0 {
				into[item.GetCard().GetIdentity()]++
			}
		}
	}
	count(holds, keys.Mutex, func() owned { return &storagev1.MutexRecord{} })
	count(holds, keys.MutexShare, func() owned { return &storagev1.MutexShareRecord{} })
	count(holds, keys.Election, func() owned { return &storagev1.ElectionRecord{} })
	count(waits, keys.MutexWaiter, func() owned { return &storagev1.MutexWaiterRecord{} })
	count(waits, keys.ElectionCandidate, func() owned { return &storagev1.CandidateRecord{} })
	return holds, waits
}
