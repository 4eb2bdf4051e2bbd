package schedule

import (
	"fmt"
	"maps"
	"strconv"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/queue"
)

const (
	// maxTimes is how many jobs one command makes.
	maxTimes = 100
	// The headers of a job that a schedule made.
	scheduleHeader = "schedule"
	dueHeader      = "due-ms"
)

// RunSchedule makes a job of a schedule now, unless that would break guarantee P4.
func RunSchedule(tx core.Tx, cmd *logv1.RunSchedule) (*logv1.RunScheduleResult, *logv1.Refusal) {
	s, refusal := loadScheduleVersion(tx, cmd.GetName(), cmd.GetOnlyVersion())
	if refusal != nil {
		return nil, refusal
	}
	if core.Since(tx, core.Format7) {
		s.Unfinished = unfinishedJobs(tx, s)
		if s.GetSchedule().GetAlone() && len(s.Unfinished) > 0 {
			return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE,
				"schedule %q allows no overlap, and its job %d is unfinished; wait for that job, or cancel it", cmd.GetName(), s.Unfinished[0].GetJobId())
		}
	}
	if refusal := makeJob(tx, cmd.GetName(), s, tx.WallMS(), false); refusal != nil {
		return nil, refusal
	}
	saveSchedule(tx, cmd.GetName(), s, s.WakeMs)
	return &logv1.RunScheduleResult{JobId: s.LastJobId}, nil
}

// FireSchedule makes the jobs that are due, once. If the queue is full, the time stays due.
func FireSchedule(tx core.Tx, cmd *logv1.FireSchedule) (*logv1.FireScheduleResult, *logv1.Refusal) {
	name := cmd.GetName()
	s, refusal := loadSchedule(tx, name)
	if refusal == nil && cmd.GetConvertMs() > 0 {
		return convertSchedule(tx, s, cmd)
	}
	if refusal == nil {
		refusal = checkDue(s, cmd.GetVersion(), cmd.GetDueMs())
	}
	if refusal != nil {
		return nil, refusal
	}
	// After a resume, the leader confirms the next time or corrects it to an earlier time.
	checked := core.Since(tx, core.Format7) && len(cmd.GetTimesMs()) == 0 && cmd.GetNextMs() > 0
	if cmd.GetNextMs() <= cmd.GetDueMs() && !checked || len(cmd.GetTimesMs()) > maxTimes {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "the next time must be after the last, with at most %d jobs", maxTimes)
	}
	tx.NextRevision()
	result := &logv1.FireScheduleResult{}
	resumed := s.Resumed // so DueMs is no time of the schedule
	s.Problem, s.Resumed = "", false
	if core.Since(tx, core.Format7) {
		s.Unfinished = unfinishedJobs(tx, s)
	}
	if cmd.GetMissed() > 0 {
		s.Missed, s.LastMissedMs = s.Missed+cmd.GetMissed(), cmd.GetLastMissedMs()
	}
	catchUp := core.Since(tx, core.Format7) && cmd.GetCatchUp() && serial(s)
	for i, due := range cmd.GetTimesMs() {
		if !catchUp && overlaps(tx, s) {
			s.Skipped++
			continue
		}
		if catchUp && i == 0 {
			s.Problem = outsideGroup(tx, name, s)
		}
		if last := lastJob(s); cmd.GetAtLimit() && queue.JobRecord(tx, last.GetQueue(), last.GetJobId()) != nil {
			s.Problem = fmt.Sprintf("the namespace is at a disk, memory or size limit, so the next job waits until job %d is removed", last.GetJobId())
		}
		if s.Problem == "" {
			s.Problem = makeJob(tx, name, s, due, true).GetDetail()
		}
		if s.Problem != "" {
			s.DueMs = max(due, s.DueMs)
			saveSchedule(tx, name, s, max(cmd.GetRetryMs(), 1))
			return result, nil
		}
		result.JobIds = append(result.JobIds, s.LastJobId)
	}
	if core.Since(tx, core.Format15) && !resumed {
		if s.RewoundFromMs = max(s.RewoundFromMs, s.DueMs); s.RewoundFromMs <= cmd.GetNextMs() {
			s.RewoundFromMs = 0
		}
	}
	s.DueMs = cmd.GetNextMs()
	saveSchedule(tx, name, s, s.DueMs)
	return result, nil
}

// convertSchedule gives a schedule that an earlier format stored its crontab meaning. A time that
// is already due stays due.
func convertSchedule(tx core.Tx, s *storagev1.ScheduleRecord, cmd *logv1.FireSchedule) (*logv1.FireScheduleResult, *logv1.Refusal) {
	if s.Version != cmd.GetVersion() || s.DueMs != cmd.GetDueMs() || s.CrontabSinceMs != 0 {
		return nil, scheduleChanged()
	}
	// The new version rejects times that a leader has computed with the former meaning.
	s.Version, s.CrontabSinceMs = int64(tx.NextRevision()), cmd.GetConvertMs()
	s.DueMs = max(min(s.DueMs, cmd.GetNextMs()), 1)
	wakeMS := s.WakeMs
	if s.DueMs != cmd.GetDueMs() {
		wakeMS = min(wakeMS, s.DueMs)
	}
	saveSchedule(tx, cmd.GetName(), s, wakeMS)
	return &logv1.FireScheduleResult{}, nil
}

// makeJob makes the job of a time. A scheduled time can repeat after a restore, so its job gets a key.
func makeJob(tx core.Tx, name string, s *storagev1.ScheduleRecord, due int64, scheduled bool) *logv1.Refusal {
	job := s.GetSchedule().GetJob().CloneVT()
	headers := maps.Clone(job.GetHeaders())
	if headers == nil {
		headers = make(map[string]string, 2)
	}
	headers[scheduleHeader], headers[dueHeader] = name, strconv.FormatInt(due, 10)
	if scheduled && core.Since(tx, core.Format16) {
		headers[jobmeta.KeyHeader] = "schedule/" + name + "/" + headers[dueHeader]
	}
	job.Headers = headers
	if core.Since(tx, core.Format7) && serial(s) {
		job.Group = serialGroup(name, s)
	}
	made, refusal := queue.Enqueue(tx, job)
	if refusal != nil {
		return refusal
	}
	s.LastJobId, s.LastMs = made.GetJobId(), due
	s.Jobs++
	if core.Since(tx, core.Format7) {
		s.Unfinished = trackJob(s.Unfinished, lastJob(s))
	}
	return nil
}

// serial reports whether a schedule makes up for each missed time without overlap. Its jobs are
// in one group, so the queue runs them one after another.
func serial(s *storagev1.ScheduleRecord) bool {
	return s.GetSchedule().GetAlone() && s.GetSchedule().GetMissed() == logv1.Missed_MISSED_ALL
}

// serialGroup returns the group of a serial schedule's jobs.
func serialGroup(name string, s *storagev1.ScheduleRecord) string {
	if group := s.GetSchedule().GetJob().GetGroup(); group != "" {
		return group
	}
	return "schedule/" + name
}

// outsideGroup describes an unfinished job that new jobs would not wait for, because it was made
// with other settings. It returns "" if there is none.
func outsideGroup(r core.Reader, name string, s *storagev1.ScheduleRecord) string {
	for _, ref := range s.Unfinished {
		j := queue.JobRecord(r, ref.GetQueue(), ref.GetJobId())
		if ref.GetQueue() != s.GetSchedule().GetJob().GetQueue() || j.GetGroup() != serialGroup(name, s) {
			return fmt.Sprintf("the missed times wait until job %d of queue %q is finished", ref.GetJobId(), ref.GetQueue())
		}
	}
	return ""
}
