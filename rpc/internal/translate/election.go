package translate

import (
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Leader returns the leader of an election for the API.
func Leader(l *queryv1.Leader) *conclavev1.Leader {
	if l == nil {
		return nil
	}
	return &conclavev1.Leader{
		Term:      l.GetTerm(),
		LeaseId:   l.GetLeaseId(),
		Value:     value(l.GetValue()),
		Card:      Card(l.GetCard()),
		ExpiresIn: OptionalDuration(l.GetExpiresInMs()),
		Priority:  l.GetPriority(),
		Revision:  l.GetRevision(),
		TimeLimit: timeLimit(l.GetTimeLimitMs(), l.GetTimeLeftMs()),
	}
}

func candidate(c *queryv1.Candidate) *conclavev1.Candidate {
	return &conclavev1.Candidate{
		Position: c.GetPosition(),
		Ticket:   c.GetTicket(),
		LeaseId:  c.GetLeaseId(),
		Priority: c.GetPriority(),
		Value:    value(c.GetValue()),
		Card:     Card(c.GetCard()),
	}
}

// Election returns an election, with its leader and candidates, for the API.
func Election(e *queryv1.ElectionInfo) *conclavev1.Election {
	if e == nil {
		return nil
	}
	return &conclavev1.Election{
		Name:                 e.GetName(),
		Leader:               Leader(e.GetLeader()),
		Candidates:           Each(e.GetCandidates(), candidate),
		Waiting:              e.GetWaiting(),
		LastHandOverReason:   e.GetLastHandOverReason(),
		LastHandOverActor:    e.GetLastHandOverActor(),
		LastHandOverUser:     e.GetLastHandOverUser(),
		LastHandOverTimedOut: e.GetLastHandOverTimedOut(),
		DelayedFor:           OptionalDuration(e.GetDelayedForMs()),
	}
}
