package test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/model"
)

// TestRandomWalk runs random commands on few names and few sessions, and checks the
// invariants after each. A failure prints its seed, which repeats the same walk.
func TestRandomWalk(t *testing.T) {
	testtier.Slow(t)
	walk(t, (*walker).command, "TICKET_OUTCOME_GRANTED", "TICKET_OUTCOME_TIMED_OUT", "TICKET_OUTCOME_CANCELED",
		"TICKET_OUTCOME_SESSION_LOST", "lost broken", "lost handed over", "lost session expired", "lost session closed")
}

// walk does so with the commands of next, and returns what all walks have met. Each of them must
// meet all of the kinds.
func walk(t *testing.T, next func(*walker) *logv1.Command, kinds ...string) map[string]int {
	met := map[string]int{}
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &walker{
				T:        t,
				rand:     rand.New(rand.NewPCG(seed, 1)),
				state:    model.New(),
				granted:  map[string]int64{},
				ended:    map[int64]bool{},
				upgrades: map[int64]bool{},
				kinds:    map[string]int{},
				sent:     map[string]*logv1.Command{},
			}
			for range 3000 {
				w.step(next(w))
			}
			w.clearAway()
			checkReach(t, w.kinds, kinds)
			for kind, count := range w.kinds {
				met[kind] += count
			}
		})
	}
	return met
}

const (
	walkNamespace = keys.Namespace(1)
	walkSessions  = 7
)

type walker struct {
	*testing.T
	rand  *rand.Rand
	state *model.State
	clock core.Clock

	granted  map[string]int64 // newest token of each name
	ended    map[int64]bool   // tickets whose end was told
	upgrades map[int64]bool   // tickets of readers who want to be alone
	kinds    map[string]int   // how often each thing happened
	tickets  []int64
	sent     map[string]*logv1.Command // last one of each client
	tokens   []int64
}

// command returns a random command. Most are refused or change little, to test edge
// cases.
func (w *walker) command() *logv1.Command {
	lease := w.rand.Int64N(walkSessions) + 1
	name := string(rune('a' + w.rand.IntN(2)))
	wait := []int64{0, -1, w.rand.Int64N(2000)}[w.rand.IntN(3)]
	cmd := &logv1.Command{NamespaceId: uint32(walkNamespace)}
	switch w.rand.IntN(32) {
	case 0, 1:
		cmd.Body = &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: lease, TtlMs: 500 + w.rand.Int64N(6000)}}
	case 2:
		cmd.Body = &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: lease}}
	case 3, 4, 5, 6, 7, 8:
		cmd.Body = &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: lease}}
	case 9, 10, 11, 12, 13, 14, 15:
		cmd.Body = &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{
			Name: name, LeaseId: lease, WaitMs: wait, Reentrant: w.rand.IntN(4) == 0, LockDelayMs: w.rand.Int64N(3) * 400,
		}}
	case 16, 17:
		cmd.Body = &logv1.Command_ReleaseMutex{ReleaseMutex: &logv1.ReleaseMutex{Name: name, Token: w.pick(w.tokens)}}
	case 18, 19:
		cmd.Body = &logv1.Command_CancelAcquire{CancelAcquire: &logv1.CancelAcquire{Name: name, Ticket: w.pick(w.tickets), LeaseId: lease}}
	case 20:
		cmd.Body = &logv1.Command_BreakMutex{BreakMutex: &logv1.BreakMutex{Name: name, Token: w.pick(w.tokens) * w.rand.Int64N(2), Now: w.rand.IntN(2) == 0}}
	case 21, 22, 23, 24, 25:
		cmd.Body = &logv1.Command_Campaign{Campaign: &logv1.Campaign{
			Name: name, LeaseId: lease, WaitMs: wait, Priority: int32(w.rand.IntN(3)) - 1,
			Card: &logv1.Card{Identity: fmt.Sprint(lease)},
		}}
	case 26, 27:
		cmd.Body = &logv1.Command_Resign{Resign: &logv1.Resign{Name: name, Term: w.pick(w.tokens), To: []string{"", "3"}[w.rand.IntN(2)]}}
	case 28, 29:
		cmd.Body = &logv1.Command_CancelCampaign{CancelCampaign: &logv1.CancelCampaign{Name: name, Ticket: w.pick(w.tickets), LeaseId: lease}}
	case 30:
		cmd.Body = &logv1.Command_HandOver{HandOver: &logv1.HandOver{Name: name, Reason: "walk", Actor: "test", Now: w.rand.IntN(2) == 0}}
	case 31:
		cmd.Body = &logv1.Command_Proclaim{Proclaim: &logv1.Proclaim{Name: name, Term: w.pick(w.tokens), Value: []byte("v")}}
	}
	return w.identified(cmd)
}

// identified adds request IDs to some commands, and sometimes repeats a client's last
// command instead.
func (w *walker) identified(cmd *logv1.Command) *logv1.Command {
	client := fmt.Sprint("client-", w.rand.IntN(3))
	last := w.sent[client]
	switch w.rand.IntN(6) {
	case 0:
		if last != nil {
			return last
		}
	case 1, 2:
		sequence := last.GetRequestId().GetSequence() + 1
		cmd.RequestId = &logv1.RequestId{Client: client, Sequence: sequence, DoneBelow: max(sequence, 3) - 2}
		w.sent[client] = cmd
	}
	return cmd
}

// pick returns one of the last few numbers, or an unknown one.
func (w *walker) pick(from []int64) int64 {
	if len(from) == 0 || w.rand.IntN(10) == 0 {
		return 1 << 40
	}
	last := from[max(0, len(from)-6):]
	return last[w.rand.IntN(len(last))]
}

// step applies a command, sometimes after some time, and expires due timers, but not
// always at once and not always all of them.
func (w *walker) step(cmd *logv1.Command) {
	w.Helper()
	w.clock += core.Clock(w.rand.Int64N(120))
	w.apply(cmd)
	if due, found := core.NextDue(w.state.Reader(walkNamespace)); found && due <= w.clock && w.rand.IntN(3) > 0 {
		w.apply(&logv1.Command{NamespaceId: uint32(walkNamespace), Body: &logv1.Command_ExpireTimers{
			ExpireTimers: &logv1.ExpireTimers{Limit: w.rand.Int32N(3)},
		}})
	}
	if w.rand.IntN(50) == 0 {
		w.state.Reopen(walkNamespace)
	}
}

func (w *walker) apply(cmd *logv1.Command) *logv1.Result {
	w.Helper()
	before := w.state.Reader(walkNamespace).Revision()
	held := present(w.state, "a", "b", "c", "d")
	result, events := w.state.Apply(cmd, w.clock, int64(w.clock))
	checkEnds(w.T, cmd, held, present(w.state, "a", "b", "c", "d"), events)
	after := core.Revision(result.GetRevision())
	if !result.GetReplayed() && (after < before || after > before+1) {
		w.Fatalf("%v took the revision from %d to %d", cmd, before, after)
	}
	if result.GetRefusal() != nil && len(events) > 0 {
		w.Fatalf("%v was refused and told %v", cmd, events)
	}
	if !result.GetReplayed() {
		w.noteResult(result)
		w.noteLocks(result)
	}
	w.noteEvents(events)
	w.checkMutexes()
	w.checkElections()
	w.checkPossessions()
	return result
}

func (w *walker) noteResult(result *logv1.Result) {
	if result.GetRefusal() != nil {
		w.kinds[result.GetRefusal().GetReason().String()]++
	}
	for _, ticket := range []int64{
		result.GetAcquireMutex().GetTicket(), result.GetCampaign().GetTicket(),
		result.GetAcquireLocks().GetTicket(), result.GetChangeLock().GetTicket(),
		result.GetEnterBarrier().GetTicket(), result.GetLeaveBarrier().GetTicket(),
	} {
		if ticket != 0 {
			w.tickets = append(w.tickets, ticket)
		}
	}
}

// noteEvents checks the emitted events.
func (w *walker) noteEvents(events []*queryv1.Event) {
	w.Helper()
	for _, event := range events {
		name, _ := bodyOf(event)
		w.kinds[string(name)+" "+event.GetLost().GetCause()]++
		if event.GetTicket() != nil {
			w.kinds[event.GetTicket().GetOutcome().String()]++
		}
		switch body := event.GetBody().(type) {
		case *queryv1.Event_Mutex:
			w.noteHold(body.Mutex.GetName(), body.Mutex.GetHold())
		case *queryv1.Event_Election:
			if leader := body.Election.GetLeader(); leader.GetRevision() == leader.GetTerm() {
				w.noteGrant("election "+body.Election.GetName(), leader.GetTerm())
			}
		case *queryv1.Event_Ticket:
			// Guarantee M5: a wait ends in exactly one way.
			if w.ended[body.Ticket.GetTicket()] {
				w.Fatalf("ticket %d ended twice: %v", body.Ticket.GetTicket(), body.Ticket)
			}
			w.ended[body.Ticket.GetTicket()] = true
		}
	}
}

// noteHold checks promise R2 for a mutex. Those who are let in together have the same token, and
// different slots. A downgrade keeps its token.
func (w *walker) noteHold(name string, hold *queryv1.MutexHold) {
	w.Helper()
	if hold.GetUnits() == 0 {
		w.noteGrant("mutex "+name, hold.GetToken())
		return
	}
	if token := hold.GetToken(); token < w.granted["mutex "+name] {
		w.Fatalf("mutex %s was granted with token %d after %d", name, token, w.granted["mutex "+name])
	}
	w.granted["mutex "+name] = hold.GetToken()
	w.tokens = append(w.tokens, hold.GetToken())
}

// noteGrant checks promise R2: each token is larger than the one before.
func (w *walker) noteGrant(name string, token int64) {
	w.Helper()
	if token == 0 {
		return
	}
	if token <= w.granted[name] {
		w.Fatalf("%s was granted with token %d after %d", name, token, w.granted[name])
	}
	w.granted[name] = token
	w.tokens = append(w.tokens, token)
}

// clearAway ends all sessions and lets two days pass. Then nothing must be stored,
// because it would never be removed.
func (w *walker) clearAway() {
	w.Helper()
	for _, name := range []string{"a", "b", "c"} {
		w.apply(&logv1.Command{NamespaceId: uint32(walkNamespace), Body: &logv1.Command_SetMutexLimit{
			SetMutexLimit: &logv1.SetMutexLimit{Name: name, Remove: true},
		}})
	}
	for lease := range int64(walkSessions) {
		w.apply(&logv1.Command{NamespaceId: uint32(walkNamespace), Body: &logv1.Command_RevokeLease{
			RevokeLease: &logv1.RevokeLease{LeaseId: lease + 1},
		}})
	}
	for range 4 {
		w.clock += 12 * 60 * 60 * 1000
		w.apply(&logv1.Command{NamespaceId: uint32(walkNamespace), Body: &logv1.Command_ExpireTimers{
			ExpireTimers: &logv1.ExpireTimers{Limit: 1_000_000},
		}})
	}
	for table := range keys.Table(0xFF) {
		for _, rec := range w.state.Records(walkNamespace, table) {
			w.Errorf("table %#x still has %x", table, rec.Key)
		}
	}
	for _, ticket := range w.tickets {
		if !w.ended[ticket] {
			w.Errorf("ticket %d never ended", ticket)
		}
	}
}

// checkReach fails if walks did not cover the interesting cases.
func checkReach(t *testing.T, met map[string]int, kinds []string) {
	t.Helper()
	for _, kind := range kinds {
		if met[kind] == 0 {
			t.Errorf("no walk met %q: %v", kind, met)
		}
	}
}
