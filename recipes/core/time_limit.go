package core

import (
	"fmt"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// CauseTimeLimit is the cause of the loss of a hold or a term at its time limit (promise R13).
const CauseTimeLimit = "time limit"

// StartLimit arms the timer of a time limit, and returns the limit. It returns nil if limitMS is 0.
func StartLimit(tx Tx, limitMS int64, kind TimerKind, columns []byte) *logv1.TimeLimit {
	if limitMS <= 0 {
		return nil
	}
	limit := &logv1.TimeLimit{LimitMs: limitMS, UntilMs: int64(Later(tx, limitMS))}
	SetTimer(tx, Clock(limit.UntilMs), kind, columns)
	return limit
}

// StopLimit disarms the timer of a time limit, which may be nil.
func StopLimit(tx Tx, limit *logv1.TimeLimit, kind TimerKind, columns []byte) {
	if limit != nil {
		ClearTimer(tx, Clock(limit.UntilMs), kind, columns)
	}
}

// RestartLimit returns a time limit that counts from now. It returns nil for nil.
func RestartLimit(tx Tx, limit *logv1.TimeLimit, kind TimerKind, columns []byte) *logv1.TimeLimit {
	StopLimit(tx, limit, kind, columns)
	return StartLimit(tx, limit.GetLimitMs(), kind, columns)
}

// TimeLeft returns the milliseconds until a time limit passes, or 0 for nil.
func TimeLeft(r Reader, limit *logv1.TimeLimit) int64 {
	return max(0, limit.GetUntilMs()-int64(r.Clock()))
}

// LimitEnds reports whether a time limit ends a grant now. If its session is not alive, the end of that session does.
func LimitEnds(r Reader, limit *logv1.TimeLimit, leaseID int64) bool {
	return limit != nil && TimeLeft(r, limit) == 0 && LeaseAlive(r, leaseID)
}

// LimitReason returns the reason of a loss with CauseTimeLimit.
func LimitReason(limit *logv1.TimeLimit) string {
	seconds := fmt.Sprint(limit.GetLimitMs() / 1000)
	if ms := limit.GetLimitMs() % 1000; ms != 0 {
		seconds += strings.TrimRight(fmt.Sprintf(".%03d", ms), "0")
	}
	return fmt.Sprintf("it was neither released nor extended within %ss", seconds)
}
