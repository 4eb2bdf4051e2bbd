package router

import logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"

// pauseConditionsFormat is the command format from which a pause and its end can have a condition.
const pauseConditionsFormat = 18

// fitPause removes that condition while some node does not know it, so that an operator can still act.
func (r *Router) fitPause(cmd *logv1.Command) {
	if pause := cmd.GetPauseQueue(); pause != nil && r.catalog.Format() < pauseConditionsFormat {
		pause.UnlessPaused = false
	}
	if resume := cmd.GetResumeQueue(); resume != nil && r.catalog.Format() < pauseConditionsFormat {
		resume.Only = nil
	}
}
