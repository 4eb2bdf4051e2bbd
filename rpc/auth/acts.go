package auth

import (
	"errors"
	"fmt"
	"strings"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/leases"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// act describes a command for the audit log, and is empty if the command is not audited. A
// command that requires admin is audited even if it has no wording of its own here.
func act(cmd *logv1.Command) string {
	switch body := cmd.GetBody().(type) {
	case *logv1.Command_BreakMutex:
		return fmt.Sprintf("break mutex %q: %s", body.BreakMutex.GetName(), body.BreakMutex.GetReason())
	case *logv1.Command_HandOver:
		return fmt.Sprintf("hand over election %q: %s", body.HandOver.GetName(), body.HandOver.GetReason())
	case *logv1.Command_KickJobs:
		return fmt.Sprintf("kick jobs of queue %q", body.KickJobs.GetQueue())
	case *logv1.Command_CancelJob:
		if id := body.CancelJob.GetDedupId(); id != "" {
			return fmt.Sprintf("cancel the job with the deduplication ID %q of queue %q: %s", id, body.CancelJob.GetQueue(), body.CancelJob.GetReason())
		}
		return fmt.Sprintf("cancel job %d of queue %q: %s", body.CancelJob.GetJobId(), body.CancelJob.GetQueue(), body.CancelJob.GetReason())
	case *logv1.Command_KickSelectedJobs:
		k := body.KickSelectedJobs
		if len(k.GetJobIds()) > 0 {
			return fmt.Sprintf("kick jobs %v of queue %q", k.GetJobIds(), k.GetQueue())
		}
		return fmt.Sprintf("kick %s jobs of queue %q", selection(k.GetState()), k.GetQueue())
	case *logv1.Command_CancelJobs:
		c := body.CancelJobs
		return fmt.Sprintf("cancel jobs %v of queue %q: %s", c.GetJobIds(), c.GetQueue(), c.GetReason())
	case *logv1.Command_PurgeQueue:
		p := body.PurgeQueue
		if p.GetLane() != "" {
			return fmt.Sprintf("purge lane %q of queue %q: %s", p.GetLane(), p.GetQueue(), p.GetReason())
		}
		return fmt.Sprintf("purge %s jobs of queue %q: %s", selection(p.GetState()), p.GetQueue(), p.GetReason())
	case *logv1.Command_SetQueuePolicy:
		return fmt.Sprintf("set the policy of a queue: %v", body.SetQueuePolicy)
	case *logv1.Command_BuryJob:
		if body.BuryJob.GetReceipt() == 0 {
			return fmt.Sprintf("bury job %d of queue %q: %s", body.BuryJob.GetJobId(), body.BuryJob.GetQueue(), body.BuryJob.GetReason())
		}
	case *logv1.Command_RevokeLease:
		// Owners close their sessions all the time.
		if reason := body.RevokeLease.GetReason(); leases.Revoked(reason) {
			return fmt.Sprintf("end session %d: %s", body.RevokeLease.GetLeaseId(), reason)
		}
	case *logv1.Command_BreakMembership:
		b := body.BreakMembership
		return fmt.Sprintf("break the membership of session %d in partition group %q: %s", b.GetLeaseId(), b.GetName(), b.GetReason())
	case *logv1.Command_SetRate:
		return fmt.Sprintf("set the rate of %q: %v", body.SetRate.GetName(), body.SetRate.GetRate())
	case *logv1.Command_Compact:
		return fmt.Sprintf("compact the history before revision %d", body.Compact.GetRevision())
	case *logv1.Command_ImportKeys:
		if body.ImportKeys.GetPart().GetFirst() {
			return "import keys"
		}
		return "" // one record per import
	}
	return adminAct(cmd)
}

// selection names the jobs that a bulk operation selects by state.
func selection(state logv1.JobState) string {
	if state == logv1.JobState_JOB_STATE_UNSPECIFIED {
		return "unclaimed"
	}
	return strings.ToLower(strings.TrimPrefix(state.String(), "JOB_STATE_"))
}

// adminAct describes a command that requires admin, and is empty for any other.
func adminAct(cmd *logv1.Command) string {
	admin := false
	eachNeed(cmd, func(need entry.Need) { admin = admin || need.Right == logv1.Right_RIGHT_ADMIN })
	if !admin {
		return ""
	}
	return describe(cmd)
}

// describe describes a command by its type, the resources that it changes and its reason. It leaves
// out all other fields, which may contain values (guarantee A3).
func describe(cmd *logv1.Command) string {
	names := ""
	eachNeed(cmd, func(need entry.Need) {
		name := fmt.Sprintf(" %q", need.Name)
		if need.Right&(logv1.Right_RIGHT_WRITE|logv1.Right_RIGHT_ADMIN) != 0 && len(need.Name) > 0 && !strings.Contains(names, name) {
			names += name
		}
	})
	switch body := cmd.GetBody().(type) {
	case *logv1.Command_PauseSchedule:
		if !body.PauseSchedule.GetPaused() {
			return "resume schedule" + names
		}
	case *logv1.Command_PauseQueue:
		if lane := body.PauseQueue.GetLane(); lane != "" {
			return fmt.Sprintf("pause lane %q of queue%s", lane, names)
		}
	case *logv1.Command_ResumeQueue:
		if lane := body.ResumeQueue.GetLane(); lane != "" {
			return fmt.Sprintf("resume lane %q of queue%s", lane, names)
		}
	case *logv1.Command_UpdateInstance:
		names += fmt.Sprintf(" %q", body.UpdateInstance.GetId())
	}
	message := cmd.ProtoReflect()
	field := message.WhichOneof(message.Descriptor().Oneofs().ByName("body"))
	what := strings.ReplaceAll(string(field.Name()), "_", " ") + names
	if body, ok := message.Get(field).Message().Interface().(interface{ GetReason() string }); ok && body.GetReason() != "" {
		what += ": " + body.GetReason()
	}
	return what
}

// failure returns why a command did not do what it was to do.
func failure(o api.Outcome) error {
	if refusal := o.Result.GetRefusal(); refusal != nil {
		return errors.New(refusal.GetDetail())
	}
	if txn := o.Result.GetTxn(); txn != nil && !txn.GetSucceeded() {
		return errors.New("a compare failed")
	}
	return o.Err
}
