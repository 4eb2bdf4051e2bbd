package election

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// ExtendTerm restarts the time limit of a term.
func ExtendTerm(tx core.Tx, cmd *logv1.ExtendTerm) (*logv1.ExtendTermResult, *logv1.Refusal) {
	name := cmd.GetName()
	e := loadElection(tx, name)
	if refusal := checkTerm(tx, e, cmd.GetTerm()); refusal != nil {
		return nil, refusal
	}
	if refusal := core.CheckHolder(tx, e.LeaseId); refusal != nil {
		return nil, refusal
	}
	e.TimeLimit = core.RestartLimit(tx, e.TimeLimit, timerTermLimit, core.NameColumn(name))
	saveElection(tx, name, e)
	return &logv1.ExtendTermResult{}, nil
}

// endAtLimit hands over a term whose time limit has passed (promise R13). It chooses the first candidate now, because the
// former leader may campaign again with a higher priority before its resignation arrives.
func endAtLimit(tx core.Tx, name string, _ core.Clock) {
	if e := loadElection(tx, name); core.LimitEnds(tx, e.TimeLimit, e.LeaseId) {
		depose(tx, e, &logv1.HandOver{Name: name, Reason: core.LimitReason(e.TimeLimit)}, true, firstCandidate(tx, name, e))
	}
}
