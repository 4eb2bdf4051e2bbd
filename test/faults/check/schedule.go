package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// checkSchedules proves of schedules with a time in each second:
//
//   - each time makes one job at most, and all that the schedule says to have made are there;
//   - one that makes up for all that it missed leaves no time out between its first job and its
//     last, but those that it skipped because the last job was unfinished;
//   - one without overlap has no job before the last one was finished, or nearly; if it also
//     makes up for all missed times, their jobs may wait in the queue, but none runs early;
//   - no job is made before its time, unless the clocks of several nodes were ahead;
//   - one that is paused makes none;
//   - in the end it is not behind.
//
// Where wall clocks were set, times may be left out: a schedule makes up for the last 100. That is also how
// long an outage may be. Where several were set, a time may occur twice.
func checkSchedules(b *book, t *tally) {
	schedules := make(map[name]*schedule)
	var order []*schedule
	clocks := b.skewed > 0
	for i := range b.records {
		r := &b.records[i]
		clocks = clocks || r.Kind == history.FaultBegun && r.Key == clockFault
		if r.Workload != history.Schedules || r.Key == "" {
			continue
		}
		n := name{history.ScheduleMade, r.Namespace, r.Key}
		if schedules[n] == nil {
			schedules[n] = &schedule{book: b, tally: t, name: r.Key, jobs: make(map[uint64]*scheduled), paused: -1, before: -1, end: -1}
			order = append(order, schedules[n])
		}
		schedules[n].add(i, r)
	}
	for _, s := range order {
		s.clocks = clocks
		s.check()
	}
}

// schedule is what was seen of one.
type schedule struct {
	*book
	*tally
	name       string
	all, alone bool // its options
	clocks     bool // wall clocks were set
	jobs       map[uint64]*scheduled
	paused     int  // the pause that lasts; -1: none
	resumed    bool // at some time
	unsure     bool // whether it is paused
	before     int  // the last look while it was not paused; -1: none
	end        int  // the last look, if it was paused then; -1: none
}

// scheduled is a job of a schedule.
type scheduled struct {
	id       uint64
	due      int64
	seen     int // the first record of it
	finished int // the first try to finish it; -1: none
}

func (s *schedule) add(i int, r *history.Record) {
	if r.Outcome == history.OK {
		s.checked(i)
	}
	switch r.Kind {
	case history.ScheduleMade:
		s.all = s.all || slices.Contains(r.Values, "missed=all")
		s.alone = s.alone || slices.Contains(r.Values, "no-overlap")
	case history.SchedulePaused, history.ScheduleResumed:
		s.unsure = s.unsure || r.Outcome == history.Unknown
		s.resumed = s.resumed || r.Kind == history.ScheduleResumed
		if s.paused = -1; r.Kind == history.SchedulePaused && r.Outcome == history.OK {
			s.paused = i
		}
	case history.ScheduleSeen:
		s.look(i, r)
	case history.ScheduledJob:
		if s.jobs[r.Job] == nil {
			s.jobs[r.Job] = &scheduled{id: r.Job, due: r.Times.Due, seen: i, finished: -1}
			s.checkNotEarly(i, r)
		}
	case history.ScheduledDone:
		if job := s.jobs[r.Job]; job != nil && job.finished < 0 && r.Outcome != history.Refused {
			job.finished = i
		}
	}
}

// checkNotEarly checks that a job was not seen before its time. Clocks that differ by a second count as
// equal, and they may drift by 1%.
func (s *schedule) checkNotEarly(i int, r *history.Record) {
	early := time.Duration(r.Times.Due-r.Times.Clock) * time.Millisecond
	if ahead, _ := s.clusterTimeError(r.Return); early > ahead+time.Second+r.Return/100 {
		s.violation([]int{i}, "%q made job %d at least %v early", s.name, r.Job, early)
	}
}

// look compares what a schedule that is paused has done with what it had done before.
func (s *schedule) look(i int, r *history.Record) {
	last := s.end
	if s.end = -1; s.paused < 0 || s.unsure {
		s.before = i
		return
	}
	s.end = i
	if last >= 0 && last > s.paused && s.book.records[last].Times.Jobs != r.Times.Jobs {
		s.violation([]int{i, last}, "%q has made jobs while it was paused", s.name)
	}
}

func (s *schedule) check() {
	jobs := make([]*scheduled, 0, len(s.jobs))
	for _, job := range s.jobs {
		jobs = append(jobs, job)
	}
	slices.SortFunc(jobs, func(a, b *scheduled) int { return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.id, b.id)) })
	_, setBack := s.clusterTimeError(s.book.last)
	if setBack { // a later job may be for an earlier time
		slices.SortFunc(jobs, func(a, b *scheduled) int { return cmp.Compare(a.id, b.id) })
	}
	for k := 1; k < len(jobs); k++ {
		last, next := jobs[k-1], jobs[k]
		if last.due == next.due && !(s.clocks && s.resumed) { // it began again at an earlier time
			s.violation([]int{next.seen, last.seen}, "%q has the jobs %d and %d for one time", s.name, last.id, next.id)
		}
		mayWait := s.all && next.finished < 0
		if s.alone && !mayWait && (last.finished < 0 || s.book.records[last.finished].Call > s.book.records[next.seen].Return) {
			s.violation([]int{next.seen, last.seen}, "%q has the job %d before %d was finished", s.name, next.id, last.id)
		}
	}
	if s.end >= 0 {
		s.complete(jobs)
	}
}

// complete judges a schedule whose jobs were looked for in the end.
func (s *schedule) complete(jobs []*scheduled) {
	told := s.book.records[s.end].Times
	if int64(len(jobs)) != told.Jobs {
		s.violation([]int{s.end}, "%q has made %d jobs, and %d were found", s.name, told.Jobs, len(jobs))
	}
	if s.clocks {
		return
	}
	if s.all && !s.resumed && len(jobs) > 0 {
		first, last := jobs[0], jobs[len(jobs)-1]
		if without := (last.due-first.due)/1000 + 1 - int64(len(jobs)); without > told.Skipped {
			s.violation([]int{s.end, first.seen, last.seen}, "%d times of %q have no job, and %d were skipped", without, s.name, told.Skipped)
		}
	}
	if s.before >= 0 {
		if seen := s.book.records[s.before].Times; seen.Due > 0 && time.Duration(seen.Clock-seen.Due)*time.Millisecond > behind {
			s.violation([]int{s.before}, "%q is %d ms behind", s.name, seen.Clock-seen.Due)
		}
	}
}

// behind is how late a job may be when all is well.
const behind = 10 * time.Second
