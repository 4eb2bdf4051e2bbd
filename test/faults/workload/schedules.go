package workload

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

// scheduleTurns is how many steps all clients of schedules do in a second.
const scheduleTurns = 16

// plan is a schedule, and what its client does. Its jobs are in a queue of the same name.
type plan struct {
	name     string
	options  []string
	schedule conclave.Schedule
	turn     func(s *scheduler)
}

var plans = []plan{
	{"schedules/all", []string{"missed=all"}, conclave.Schedule{Missed: conclave.MissedAll}, (*scheduler).look},
	{"schedules/alone", []string{"no-overlap"}, conclave.Schedule{NoOverlap: true}, (*scheduler).work},
	{"schedules/serial", []string{"missed=all", "no-overlap"}, conclave.Schedule{Missed: conclave.MissedAll, NoOverlap: true}, (*scheduler).work},
	{"schedules/paused", nil, conclave.Schedule{}, (*scheduler).stopAndGo},
}

// schedules: each schedule has a time in every second. Nobody works on the jobs of the first
// one until the end, somebody is slow with those of the next two, and the last one is paused
// now and then. Other clients check that new schedules fire.
func schedules(l *Load) finish {
	newSchedules(l)
	for i, c := range l.hire(history.Schedules, mix{clients: len(plans), rate: scheduleTurns}) {
		s := &scheduler{member: member{client: c}, plan: plans[i]}
		l.clients.Go(func() {
			defer s.leave()
			for s.next() && !s.create() {
			}
			for !s.unsure && s.next() {
				s.turn(s)
			}
		})
	}
	return func(ctx context.Context) error {
		c, err := l.patient(history.Schedules)
		if err != nil {
			return err
		}
		for _, p := range plans {
			s := &scheduler{member: member{client: c}, plan: p}
			if err := s.settle(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// scheduler is the client of one schedule.
type scheduler struct {
	member
	plan
	unsure bool // whether the schedule is paused
}

// create reports whether the schedule is there.
func (s *scheduler) create() bool {
	r := s.begin(history.ScheduleMade)
	r.Key, r.Values = s.name, s.options
	ctx, cancel := context.WithTimeout(s.load.life, patience)
	defer cancel()
	every := s.schedule
	every.Cron, every.Queue = "@every 1s", s.name
	_, err := s.sdk.Schedule(s.name).Create(ctx, every)
	s.changed(&r, err)
	return err == nil || errors.Is(err, conclave.ErrScheduleExists)
}

func (s *scheduler) look() { _, _ = s.see(s.load.life) }

// see reads what the schedule has done.
func (s *scheduler) see(ctx context.Context) (*history.Times, error) {
	r := s.begin(history.ScheduleSeen)
	r.Key = s.name
	ctx, cancel := context.WithTimeout(ctx, deadlines[len(deadlines)-1])
	defer cancel()
	info, err := s.sdk.Schedule(s.name).Info(ctx)
	if err == nil {
		r.Times = &history.Times{Clock: time.Now().UnixMilli(), Jobs: info.Jobs, Skipped: info.Skipped}
		if len(info.Next) > 0 {
			r.Times.Due = info.Next[0].UnixMilli()
		}
	}
	s.read(&r, err)
	return r.Times, err
}

// stopAndGo pauses the schedule for longer than a second, and looks what it does meanwhile.
func (s *scheduler) stopAndGo() {
	if s.change(s.load.life, history.SchedulePaused) != nil {
		return
	}
	s.look()
	s.rest(s.between(1100*time.Millisecond, 2*time.Second))
	s.look()
	if s.change(s.load.life, history.ScheduleResumed) == nil {
		s.rest(s.between(time.Second, 3*time.Second))
	}
}

func (s *scheduler) change(ctx context.Context, kind history.Kind) error {
	r := s.begin(kind)
	r.Key = s.name
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	do := s.sdk.Schedule(s.name).Pause
	if kind == history.ScheduleResumed {
		do = s.sdk.Schedule(s.name).Resume
	}
	err := do(ctx)
	s.changed(&r, err)
	s.unsure = s.unsure || r.Outcome == history.Unknown
	return err
}

// work takes the jobs that are there, and finishes them one after the other. Some take longer
// than a second.
func (s *scheduler) work() {
	if !s.join() {
		return
	}
	ctx, cancel := s.deadline()
	defer cancel()
	r := s.begin(history.ScheduledJob)
	jobs, err := s.session.Worker(s.name).TryClaim(ctx, 3)
	s.count(err)
	if err != nil {
		s.leave()
		return
	}
	r.Return = s.load.history.Now()
	for _, job := range jobs {
		s.found(r, job.ID, job.Headers)
	}
	for _, job := range jobs {
		s.rest(s.between(0, 1500*time.Millisecond))
		s.finish(job)
	}
}

func (s *scheduler) finish(job *conclave.Job) {
	r := s.begin(history.ScheduledDone)
	r.Key, r.Job = s.name, uint64(job.ID)
	ctx, cancel := s.deadline()
	defer cancel()
	err := job.Ack(ctx)
	outcome, reason := asked(err)
	if losses[reason] {
		return // nothing was sent, and somebody gets the job again
	}
	s.client.settle(&r, outcome, reason, err)
	if s.count(err); outcome == history.Unknown {
		s.leave()
	}
}

// found adds the record of one of the jobs that a call told of.
func (s *scheduler) found(r history.Record, id conclave.JobID, headers map[string]string) {
	due, err := strconv.ParseInt(headers["due-ms"], 10, 64)
	if err != nil || headers["schedule"] != s.name {
		s.complain("job %d of %q has the headers %v", id, s.name, headers)
		return
	}
	r.Kind, r.Key, r.Job, r.Times = history.ScheduledJob, s.name, uint64(id), &history.Times{Due: due, Clock: time.Now().UnixMilli()}
	s.load.history.Add(r)
}

// settle waits until the schedule has caught up, pauses it, and looks for its jobs.
func (s *scheduler) settle(ctx context.Context) error {
	for range catchUps {
		seen, err := s.see(ctx)
		if err == nil && (seen.Due == 0 || seen.Due > seen.Clock-1000) {
			break
		}
		pause.For(ctx, catchUp)
	}
	if err := s.change(ctx, history.SchedulePaused); err != nil {
		return err
	}
	if err := lastly(ctx, func() error { _, err := s.see(ctx); return err }); err != nil {
		return err
	}
	// A claim may end meanwhile, so the states that a job may leave come first.
	for _, state := range []conclave.JobState{conclave.JobBlocked, conclave.JobClaimed, conclave.JobDelayed, conclave.JobReady, conclave.JobDead} {
		if err := s.list(ctx, state); err != nil {
			return err
		}
	}
	return nil
}

// list looks for the jobs in one state.
func (s *scheduler) list(ctx context.Context, state conclave.JobState) error {
	r := s.begin(history.ScheduledJob)
	var jobs []*conclave.JobInfo
	for job, err := range s.sdk.Queue(s.name).Peek(ctx, state) {
		if errors.Is(err, conclave.ErrQueueNotFound) {
			return nil // it has had no job
		}
		if err != nil {
			return err
		}
		jobs = append(jobs, job)
	}
	r.Return = s.load.history.Now()
	for _, job := range jobs {
		s.found(r, job.ID, job.Headers)
	}
	return nil
}

// A leader that has just begun is given some time for what is due.
const (
	catchUps = 5
	catchUp  = 200 * time.Millisecond
)
