package auth

import (
	"context"
	"fmt"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// checkRun rejects the manual run of a schedule unless the user may write the queue that gets
// the job (guarantee A1). The command does not name that queue, so it is read from the schedule.
func (p *proposal) checkRun(ctx context.Context, by *user, cmd *logv1.Command) (*logv1.Refusal, error) {
	run := cmd.GetRunSchedule()
	if run == nil || by.root {
		return nil, nil
	}
	answer, err := p.guard.cluster.Query(ctx, p.shard, api.ReadOptions{}, &queryv1.Query{
		NamespaceId: cmd.GetNamespaceId(), Body: &queryv1.Query_GetSchedule{GetSchedule: &queryv1.GetSchedule{Name: run.GetName()}},
	})
	if err != nil || answer.GetRefusal().GetReason() == logv1.Reason_REASON_SCHEDULE_NOT_FOUND {
		return nil, err // apply reports a missing schedule, or replays the response to a retry
	}
	if answer.GetRefusal() != nil {
		return answer.GetRefusal(), nil
	}
	queue := answer.GetGetSchedule().GetSchedule().GetSchedule().GetJob().GetQueue()
	_, refusal := p.guard.decide(ctx, func(t *table) *logv1.Refusal {
		_, refusal := t.allow(ctx, cmd.GetNamespaceId(), func(found func(entry.Need)) {
			found(entry.Need{Right: logv1.Right_RIGHT_WRITE, Thing: logv1.Thing_THING_QUEUE, Name: []byte(queue)})
		})
		if refusal.GetReason() == logv1.Reason_REASON_PERMISSION_DENIED { // the queue's name requires read
			refusal.Detail = fmt.Sprintf("user %q may not write the target queue of schedule %q", by.GetName(), run.GetName())
		}
		return refusal
	})
	return refusal, nil
}
