package rate

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

const timerRate core.TimerKind = 32 // name: the bucket may be full

// Recipe describes the rate limit to package core.
var Recipe = &core.Recipe{
	Timers:   []core.TimerType{{Kind: timerRate, Fire: forgetRate}},
	Requests: requests,
}

// requests describes a take to CancelRequest. Only the tokens of a wait that is not over go back.
var requests = &core.RequestType{
	Thing: logv1.Thing_THING_RATE,
	Subject: func(_ core.Reader, cmd *logv1.Command) *logv1.Subject {
		if c := cmd.GetTakeRate(); c != nil {
			return core.About(c.GetName(), 0)
		}
		return nil
	},
	Outcome: func(*logv1.Result) (_, _ int64, _ []uint32) { return 0, 0, nil },
	Undo: func(tx core.Tx, q core.Request) {
		if reservation := q.Result.GetTakeRate().GetReservation(); reservation != nil {
			cancelWait(tx, q.Name(), reservation)
		}
	},
}
