package election

import (
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

type electionJSON struct {
	Name             string          `json:"name"`
	Leader           *leaderJSON     `json:"leader"`
	Waiting          int64           `json:"waiting"`
	Candidates       []candidateJSON `json:"candidates,omitempty"`
	HandOverReason   string          `json:"last_hand_over_reason,omitempty"`
	HandOverActor    string          `json:"last_hand_over_actor,omitempty"`
	HandOverUser     string          `json:"last_hand_over_user,omitempty"`
	HandOverTimedOut bool            `json:"last_hand_over_timed_out,omitempty"`
}

type leaderJSON struct {
	Term      conclave.Token    `json:"term"`
	Value     output.Text       `json:"value"`
	Leader    *output.Card      `json:"leader"`
	Lease     conclave.LeaseID  `json:"lease_id"`
	Priority  int               `json:"priority"`
	ExpiresIn output.Duration   `json:"expires_in"`
	Revision  conclave.Revision `json:"revision"`
	TimeLimit output.Duration   `json:"time_limit,omitempty"`
	TimeLeft  output.Duration   `json:"time_left,omitempty"`
}

type candidateJSON struct {
	Position  int64            `json:"position"`
	Candidate *output.Card     `json:"candidate"`
	Value     output.Text      `json:"value"`
	Priority  int              `json:"priority"`
	Lease     conclave.LeaseID `json:"lease_id"`
}

func electionView(e *conclave.ElectionInfo) electionJSON {
	view := electionJSON{
		Name: e.Name, Leader: leaderView(e.Leader), Waiting: e.Waiting,
		HandOverReason: e.HandOverReason, HandOverActor: e.HandOverActor, HandOverUser: e.HandOverUser, HandOverTimedOut: e.HandOverTimedOut,
	}
	for _, c := range e.Candidates {
		view.Candidates = append(view.Candidates, candidateJSON{c.Position, output.NewCard(&c.Card), output.Text(c.Value), c.Priority, c.Lease})
	}
	return view
}

// leaderView returns nil if there is no leader.
func leaderView(l *conclave.Leader) *leaderJSON {
	if l == nil || l.Term == 0 {
		return nil
	}
	return &leaderJSON{l.Term, output.Text(l.Value), output.NewCard(&l.Card), l.Lease, l.Priority, output.Duration(l.ExpiresIn), l.Revision,
		output.Duration(l.TimeLimit), output.Duration(l.TimeLeft)}
}
