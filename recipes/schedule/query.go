package schedule

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// GetSchedule returns one schedule.
func GetSchedule(r core.Reader, q *queryv1.GetSchedule) (*queryv1.GetScheduleResult, *logv1.Refusal) {
	s, refusal := loadSchedule(r, q.GetName())
	if refusal != nil {
		return nil, refusal
	}
	info := scheduleInfo(q.GetName(), s)
	if s.GetSchedule().GetAlone() {
		info.BlockedBy = unfinishedJobs(r, s)
	}
	return &queryv1.GetScheduleResult{Schedule: info}, nil
}

// ListSchedules returns schedules, by name.
func ListSchedules(r core.Reader, q *queryv1.ListSchedules) (*queryv1.ListSchedulesResult, *logv1.Refusal) {
	page := core.NewPage(q.GetLimit())
	result := &queryv1.ListSchedulesResult{}
	core.ListNames(r, keys.Schedule, q.GetPrefix(), q.GetAfter(), q.GetVisible(), func(name string, key, value []byte) bool {
		if !page.Reserve() {
			result.More = true
			return false
		}
		s := &storagev1.ScheduleRecord{}
		core.Decode(key, value, s)
		result.Schedules = append(result.Schedules, scheduleInfo(name, s))
		return true
	})
	return result, nil
}

// ListDueSchedules returns the schedules that the leader has to look at, earliest first.
func ListDueSchedules(r core.Reader, q *queryv1.ListDueSchedules) (*queryv1.ListDueSchedulesResult, *logv1.Refusal) {
	page, result := core.NewPage(q.GetLimit()), &queryv1.ListDueSchedulesResult{}
	prefix := keys.Prefix(r.Namespace(), keys.ScheduleWake)
	var names []string
	r.Scan(prefix, keys.I64(keys.Prefix(r.Namespace(), keys.ScheduleWake), q.GetUntilMs()+1), func(key, _ []byte) bool {
		_, rest, err := keys.ReadI64(key[len(prefix):])
		name, _, err2 := keys.ReadName(rest)
		if err != nil || err2 != nil {
			panic(fmt.Sprintf("recipes: wake key %x is malformed", key))
		}
		names = append(names, name)
		return page.Reserve()
	})
	for _, name := range names {
		s, refusal := loadSchedule(r, name)
		if refusal != nil {
			panic(fmt.Sprintf("recipes: schedule %q is to wake up and does not exist", name))
		}
		result.Schedules = append(result.Schedules, scheduleInfo(name, s))
	}
	return result, nil
}

func scheduleInfo(name string, s *storagev1.ScheduleRecord) *queryv1.ScheduleInfo {
	return &queryv1.ScheduleInfo{
		Name:      name,
		Schedule:  s.GetSchedule(),
		Version:   s.GetVersion(),
		DueMs:     s.GetDueMs(),
		Paused:    s.GetWakeMs() == 0,
		Problem:   s.GetProblem(),
		LastJobId: s.GetLastJobId(),
		LastMs:    s.GetLastMs(),
		Jobs:      s.GetJobs(),
		Skipped:   s.GetSkipped(),
		Resumed:   s.GetResumed(),

		CrontabSinceMs: s.GetCrontabSinceMs(),
		Missed:         s.GetMissed(),
		LastMissedMs:   s.GetLastMissedMs(),
		RewoundFromMs:  s.GetRewoundFromMs(),
	}
}
