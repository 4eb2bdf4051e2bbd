package mutex

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A hold with a time limit has a timer, by its name and slot, that breaks it (promise R13). An upgrade or a
// downgrade keeps the time that is left.

// ExtendHolds restarts the time limits of holds.
func ExtendHolds(tx core.Tx, cmd *logv1.ExtendHolds) (*logv1.ExtendHoldsResult, *logv1.Refusal) {
	if n := len(cmd.GetHolds()); n == 0 || n > maxParts {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a request is for 1 to %d mutexes, not %d", maxParts, n)
	}
	for _, hold := range cmd.GetHolds() {
		name, slot := hold.GetName(), hold.GetSlot()
		m := loadMutex(tx, name)
		if refusal := checkHold(tx, m, hold); refusal != nil {
			return nil, refusal
		}
		if refusal := core.CheckHolder(tx, holderOf(tx, m, hold)); refusal != nil {
			return nil, refusal
		}
		if m.LeaseId != 0 {
			m.TimeLimit = core.RestartLimit(tx, m.TimeLimit, timerHoldLimit, shareColumns(name, 0))
			saveMutex(tx, name, m)
			continue
		}
		share := loadShare(tx, name, slot)
		share.TimeLimit = core.RestartLimit(tx, share.TimeLimit, timerHoldLimit, shareColumns(name, slot))
		core.Save(tx, shareKey(tx, name, slot), share)
	}
	return &logv1.ExtendHoldsResult{}, nil
}

// startLimit starts the time limit of a new hold, if it has one.
func startLimit(tx core.Tx, limitMS int64, name string, slot uint32) *logv1.TimeLimit {
	if limitMS == 0 { // most holds have none, and then cost no allocation
		return nil
	}
	return core.StartLimit(tx, limitMS, timerHoldLimit, shareColumns(name, slot))
}

// stopLimit stops the time limit of a hold that ends, if it has one.
func stopLimit(tx core.Tx, limit *logv1.TimeLimit, name string, slot uint32) {
	if limit != nil {
		core.StopLimit(tx, limit, timerHoldLimit, shareColumns(name, slot))
	}
}

// moveLimit returns the time limit of a hold that changes its slot.
func moveLimit(tx core.Tx, limit *logv1.TimeLimit, name string, from, to uint32) *logv1.TimeLimit {
	if stopLimit(tx, limit, name, from); limit != nil {
		core.SetTimer(tx, core.Clock(limit.UntilMs), timerHoldLimit, shareColumns(name, to))
	}
	return limit
}

// breakAtLimit breaks a hold whose time limit has passed. The next holder waits for its release, so the command that
// fires this timer grants none of its units.
func breakAtLimit(tx core.Tx, timer core.DueTimer) {
	name, slot := readShareColumns(timer.Columns)
	m, share := loadMutex(tx, name), loadShare(tx, name, slot)
	switch {
	case core.LimitEnds(tx, m.TimeLimit, m.LeaseId):
		breakHold(tx, name, m, &logv1.MutexBreak{Reason: core.LimitReason(m.TimeLimit), TimedOut: true}, false)
	case core.LimitEnds(tx, share.GetTimeLimit(), share.GetLeaseId()):
		why := &logv1.MutexBreak{Reason: core.LimitReason(share.TimeLimit), TimedOut: true}
		recordBreak(tx, name, m, why, share.Token, share.Card)
		breakShare(tx, name, m, slot, share, why, false)
		grantToWaiters(tx, grantAndSave(tx, name, m)...)
	}
}
