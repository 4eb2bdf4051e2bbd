package election

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// GetElection returns the leader of an election and its candidates, in order. An unused
// name is an election without a leader.
func GetElection(r core.Reader, q *queryv1.GetElection) (*queryv1.GetElectionResult, *logv1.Refusal) {
	info := electionInfo(r, q.GetName(), loadElection(r, q.GetName()))
	if q.GetCandidates() <= 0 {
		return &queryv1.GetElectionResult{Election: info}, nil
	}
	page := core.NewPage(q.GetCandidates())
	candidates.Scan(r, q.GetName(), func(c *candidate) bool {
		if !page.Reserve() {
			return false
		}
		info.Candidates = append(info.Candidates, &queryv1.Candidate{
			Ticket:   c.Ticket,
			LeaseId:  c.Waiter.LeaseId,
			Priority: c.Priority,
			Value:    c.Waiter.Value,
			Card:     c.Waiter.Card,
			Position: int64(len(info.Candidates)) + 1,
		})
		return true
	})
	return &queryv1.GetElectionResult{Election: info}, nil
}

// ListElections returns the elections that have a leader, by name.
func ListElections(r core.Reader, q *queryv1.ListElections) (*queryv1.ListElectionsResult, *logv1.Refusal) {
	page := core.NewPage(q.GetLimit())
	result := &queryv1.ListElectionsResult{}
	core.ListNames(r, keys.Election, q.GetPrefix(), q.GetAfter(), q.GetVisible(), func(name string, key, value []byte) bool {
		e := &storagev1.ElectionRecord{}
		core.Decode(key, value, e)
		if nobodyLeads(e) {
			return true
		}
		if !page.Reserve() {
			result.More = true
			return false
		}
		result.Elections = append(result.Elections, electionInfo(r, name, e))
		return true
	})
	return result, nil
}

func electionInfo(r core.Reader, name string, e *storagev1.ElectionRecord) *queryv1.ElectionInfo {
	return &queryv1.ElectionInfo{
		DelayedForMs:         max(0, e.GetPending().GetUntilMs()-int64(r.Clock())),
		Name:                 name,
		Leader:               leaderOf(r, e),
		Waiting:              e.Waiting,
		LastHandOverReason:   e.HandOverReason,
		LastHandOverActor:    e.HandOverActor,
		LastHandOverUser:     handOverUser(e),
		LastHandOverTimedOut: e.HandOverTimedOut,
	}
}

// handOverUser returns the authenticated user of the last hand-over, if it had one.
func handOverUser(e *storagev1.ElectionRecord) string {
	if e.HandOverUserForgetMs != e.HandOverForgetMs {
		return ""
	}
	return e.HandOverUser
}

// leaderOf returns the leader, nil if there is none.
func leaderOf(r core.Reader, e *storagev1.ElectionRecord) *queryv1.Leader {
	if nobodyLeads(e) {
		return nil
	}
	return &queryv1.Leader{
		Term:        e.Term,
		LeaseId:     e.LeaseId,
		Value:       e.Value,
		Card:        e.Card,
		ExpiresInMs: core.ExpiresIn(r, e.LeaseId),
		Priority:    e.Priority,
		Revision:    e.ChangedRevision,
		TimeLimitMs: e.TimeLimit.GetLimitMs(),
		TimeLeftMs:  core.TimeLeft(r, e.TimeLimit),
	}
}

// emitElection emits the current leader and its value.
func emitElection(tx core.Tx, name string, e *storagev1.ElectionRecord) {
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Election{Election: &queryv1.ElectionEvent{
		Name: name, Leader: leaderOf(tx, e),
	}}})
}

// emitLostTerm notifies a leader that it has lost its term.
func emitLostTerm(tx core.Tx, name string, e *storagev1.ElectionRecord, cause, reason, actor string) {
	core.EmitLost(tx, &queryv1.LostEvent{
		Kind:    queryv1.LostEvent_KIND_ELECTION,
		Name:    name,
		Token:   e.Term,
		LeaseId: e.LeaseId,
		Cause:   cause,
		Reason:  reason,
		Actor:   actor,
	})
}
