package schedule

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

const maxSchedules = 10_000

func scheduleKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Schedule), name)
}

func wakeKey(r core.Reader, wakeMS int64, name string) []byte {
	return keys.Name(keys.I64(keys.Prefix(r.Namespace(), keys.ScheduleWake), wakeMS), name)
}

// loadSchedule returns a schedule, or a refusal if there is none.
func loadSchedule(r core.Reader, name string) (*storagev1.ScheduleRecord, *logv1.Refusal) {
	s := &storagev1.ScheduleRecord{}
	if !core.Load(r, scheduleKey(r, name), s) {
		return nil, core.Refuse(logv1.Reason_REASON_SCHEDULE_NOT_FOUND, "there is no schedule %q", name)
	}
	return s, nil
}

// saveSchedule writes a schedule that the leader is to look at when wakeMS comes, 0 for not at
// all.
func saveSchedule(tx core.Tx, name string, s *storagev1.ScheduleRecord, wakeMS int64) {
	if s.WakeMs != 0 {
		tx.Delete(wakeKey(tx, s.WakeMs, name))
	}
	if s.WakeMs = wakeMS; wakeMS != 0 {
		tx.Set(wakeKey(tx, wakeMS, name), []byte{})
	}
	core.Save(tx, scheduleKey(tx, name), s)
}

// PutSchedule creates or replaces a schedule. Programs replace theirs whenever they start, so one
// with the same times keeps a job that is due, and one that is paused stays so.
func PutSchedule(tx core.Tx, cmd *logv1.PutSchedule) (*logv1.PutScheduleResult, *logv1.Refusal) {
	name, s := cmd.GetName(), &storagev1.ScheduleRecord{}
	exists := core.Load(tx, scheduleKey(tx, name), s)
	switch {
	case cmd.GetDueMs() <= 0:
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a schedule has a first time")
	case exists && !cmd.GetReplace():
		return nil, core.Refuse(logv1.Reason_REASON_SCHEDULE_EXISTS, "there is a schedule %q", name)
	case !exists && countSchedules(tx) >= maxSchedules:
		return nil, core.Refuse(logv1.Reason_REASON_TOO_MANY, "there are %d schedules", maxSchedules)
	}
	if core.Since(tx, core.Format7) {
		if !exists {
			s.Unfinished = adoptJobs(tx, name)
		}
		s.Unfinished = unfinishedJobs(tx, s)
		if s.GetSchedule().GetCron() != cmd.GetSchedule().GetCron() {
			s.CrontabSinceMs = 1 // from the start
		}
	}
	if s.GetSchedule().GetJob().GetQueue() != cmd.GetSchedule().GetJob().GetQueue() {
		s.LastJobId, s.LastMs = 0, 0 // another queue has other jobs with these numbers
	}
	before, next := s.GetSchedule(), cmd.GetSchedule()
	paused := exists && s.WakeMs == 0
	stopped := paused && s.Problem != "" // by the cluster
	sameZone := before.GetTimeZone() == next.GetTimeZone() || before.GetTimeZone()+next.GetTimeZone() == "UTC" && core.Since(tx, core.Format16)
	if !exists || stopped || before.GetCron() != next.GetCron() || !sameZone {
		s.DueMs, s.Resumed, s.RewoundFromMs = cmd.GetDueMs(), false, 0
	}
	s.Schedule, s.Version, s.Problem = next, int64(tx.NextRevision()), ""
	wakeMS := s.DueMs
	if paused && !stopped {
		wakeMS = 0
	}
	saveSchedule(tx, name, s, wakeMS)
	return &logv1.PutScheduleResult{DueMs: s.DueMs, Paused: wakeMS == 0, Resumed: s.Resumed}, nil
}

func countSchedules(r core.Reader) (count int) {
	prefix := keys.Prefix(r.Namespace(), keys.Schedule)
	r.Scan(prefix, keys.After(prefix), func(_, _ []byte) bool {
		count++
		return true
	})
	return count
}

// DeleteSchedule deletes a schedule. Its jobs stay.
func DeleteSchedule(tx core.Tx, cmd *logv1.DeleteSchedule) (*logv1.DeleteScheduleResult, *logv1.Refusal) {
	s, refusal := loadSchedule(tx, cmd.GetName())
	if refusal != nil {
		return nil, refusal
	}
	tx.NextRevision()
	if s.WakeMs != 0 {
		tx.Delete(wakeKey(tx, s.WakeMs, cmd.GetName()))
	}
	tx.Delete(scheduleKey(tx, cmd.GetName()))
	if core.Since(tx, core.Format7) {
		orphanJobs(tx, cmd.GetName(), unfinishedJobs(tx, s))
	}
	return &logv1.DeleteScheduleResult{}, nil
}

// PauseSchedule stops a schedule, or lets it go on with the given time.
func PauseSchedule(tx core.Tx, cmd *logv1.PauseSchedule) (*logv1.PauseScheduleResult, *logv1.Refusal) {
	s, refusal := loadScheduleVersion(tx, cmd.GetName(), cmd.GetOnlyVersion())
	if refusal == nil && cmd.GetVersion() > 0 {
		refusal = checkDue(s, cmd.GetVersion(), cmd.GetDueMs())
	}
	if refusal != nil {
		return nil, refusal
	}
	tx.NextRevision()
	if core.Since(tx, core.Format7) && !cmd.GetPaused() && (s.WakeMs != 0 || s.DueMs > cmd.GetDueMs()) {
		// No time passed during a pause, so the next one stays. The leader checks it now, in case
		// a clock that ran ahead has put it too late.
		if s.WakeMs == 0 {
			s.Problem = ""
		}
		saveSchedule(tx, cmd.GetName(), s, max(min(s.DueMs, cmd.GetDueMs()), 1))
		return &logv1.PauseScheduleResult{}, nil
	}
	s.Problem = cmd.GetProblem()
	if cmd.GetPaused() {
		saveSchedule(tx, cmd.GetName(), s, 0)
		return &logv1.PauseScheduleResult{}, nil
	}
	s.DueMs, s.Resumed = max(cmd.GetDueMs(), 1), true
	saveSchedule(tx, cmd.GetName(), s, s.DueMs)
	return &logv1.PauseScheduleResult{}, nil
}

// checkDue refuses what a leader worked out for another state of a schedule.
func checkDue(s *storagev1.ScheduleRecord, version, dueMS int64) *logv1.Refusal {
	if s.Version != version || s.DueMs != dueMS || s.WakeMs == 0 {
		return scheduleChanged()
	}
	return nil
}

func scheduleChanged() *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_WRONG_STATE, "the schedule has changed")
}

// NextWake returns the first wall clock at which the leader has to look at a schedule.
func NextWake(r core.Reader) (wakeMS int64, found bool) {
	prefix := keys.Prefix(r.Namespace(), keys.ScheduleWake)
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		at, _, err := keys.ReadI64(key[len(prefix):])
		if err != nil {
			panic(fmt.Sprintf("recipes: wake key %x: %v", key, err))
		}
		wakeMS, found = at, true
		return false
	})
	return wakeMS, found
}

// loadScheduleVersion is loadSchedule for one version, or for any if that is 0.
func loadScheduleVersion(r core.Reader, name string, version int64) (*storagev1.ScheduleRecord, *logv1.Refusal) {
	s, refusal := loadSchedule(r, name)
	if refusal == nil && version != 0 && s.Version != version {
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "schedule %q has been replaced", name)
	}
	return s, refusal
}
