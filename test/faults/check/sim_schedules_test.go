package check

import (
	"slices"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// simSchedule is a schedule whose seconds are short.
type simSchedule struct {
	name    string
	options []string
	due     int64
	jobs    []history.Record
	open    []history.Record // not yet finished
	skipped int64
	paused  bool
}

const simSecond = 5 * time.Millisecond

// schedulesOf begins a schedule that only makes jobs, one whose jobs must not overlap, and one
// that is paused now and then.
func (s *sim) schedulesOf(space string) {
	const first = 1_000_000_000
	record := func(p *simSchedule, kind history.Kind) history.Record {
		return history.Record{Workload: history.Schedules, Kind: kind, Namespace: space, Key: p.name}
	}
	all := &simSchedule{name: "all", options: []string{"missed=all"}, due: first}
	alone := &simSchedule{name: "alone", options: []string{"missed=all", "no-overlap"}, due: first}
	paused := &simSchedule{name: "paused", due: first}
	for _, p := range []*simSchedule{all, alone, paused} {
		r := record(p, history.ScheduleMade)
		r.Values = p.options
		s.event(r)
		s.tick(p, record(p, history.ScheduledJob))
		s.after(s.until+20*time.Millisecond, func() {
			look := record(p, history.ScheduleSeen)
			p.look(&look)
			s.event(look)
			p.paused = true
			s.event(record(p, history.SchedulePaused))
			p.look(&look)
			s.event(look)
			for _, job := range p.jobs {
				s.event(job)
			}
		})
	}
	s.client(func(c *simClient, again func()) {
		if len(alone.open) == 0 {
			c.after(c.some(simSecond), again)
			return
		}
		job := alone.open[0]
		c.call(job, func(*history.Record) {}, func(history.Record) {
			job.Kind, job.Times = history.ScheduledDone, nil
			c.after(c.some(3*simSecond), func() {
				c.call(job, func(*history.Record) { alone.open = nil }, func(history.Record) { again() })
			})
		})
	})
	s.client(func(c *simClient, again func()) {
		set := func(kind history.Kind, to bool, then func()) {
			c.call(record(paused, kind), func(*history.Record) { paused.paused = to }, func(history.Record) { then() })
		}
		look := func(then func()) {
			c.call(record(paused, history.ScheduleSeen), paused.look, func(history.Record) { c.after(2*simSecond, then) })
		}
		set(history.SchedulePaused, true, func() {
			look(func() { look(func() { set(history.ScheduleResumed, false, func() { c.after(2*simSecond, again) }) }) })
		})
	})
}

func (p *simSchedule) look(r *history.Record) {
	r.Times = &history.Times{Due: p.due, Clock: p.due - 500, Jobs: int64(len(p.jobs)), Skipped: p.skipped}
	if p.paused {
		r.Times.Due = 0
	}
}

// tick lets the times of a schedule come.
func (s *sim) tick(p *simSchedule, job history.Record) {
	switch {
	case p.paused:
	case slices.Contains(p.options, "no-overlap") && len(p.open) > 0:
		p.skipped++
	default:
		job.Job, job.Times = uint64(len(p.jobs)+1), &history.Times{Due: p.due, Clock: p.due}
		p.jobs, p.open = append(p.jobs, job), append(p.open, job)
	}
	p.due += 1000
	if s.now < s.until+10*time.Millisecond {
		s.after(simSecond, func() { s.tick(p, job) })
	}
}

// schedule finds a record of a schedule.
func (h *hurt) schedule(name string, kind history.Kind, fits func(r *history.Record) bool) (int, *history.Record) {
	h.t.Helper()
	return h.find(func(r *history.Record) bool { return r.Kind == kind && r.Key == name && fits(r) })
}

func anyRecord(*history.Record) bool { return true }

var scheduleDamages = []damage{
	{"a time has two jobs", "schedule", func(h *hurt) {
		i, r := h.schedule("all", history.ScheduledJob, anyRecord)
		again := *r
		again.Job = 5000
		h.insert(i, again)
	}},
	{"one wrong clock makes a job early", "schedule", func(h *hurt) {
		i, r := h.schedule("all", history.ScheduledJob, anyRecord)
		r.Times.Clock -= 60_000
		h.insert(i, history.Record{Kind: history.ClockMoved, Node: "n1", TTL: time.Hour, Token: 3, Call: r.Call, Return: r.Call})
	}},
	{"a job is lost", "schedule", func(h *hurt) {
		i, _ := h.schedule("all", history.ScheduledJob, anyRecord)
		h.drop(i)
	}},
	{"a time has no job", "schedule", func(h *hurt) {
		i, _ := h.schedule("all", history.ScheduledJob, anyRecord)
		h.drop(i)
		for i := range h.records {
			if r := &h.records[i]; r.Kind == history.ScheduleSeen && r.Key == "all" {
				r.Times.Jobs--
			}
		}
	}},
	{"a job comes before the last one was finished", "schedule", func(h *hurt) {
		_, r := h.schedule("alone", history.ScheduledDone, anyRecord)
		r.Call, r.Return = r.Call+20*simSecond, r.Return+20*simSecond
	}},
	{"one that is paused makes jobs", "schedule", func(h *hurt) {
		i, _ := h.schedule("paused", history.SchedulePaused, anyRecord)
		_, r := h.after(i, func(r *history.Record) bool { return r.Kind == history.ScheduleSeen && r.Key == "paused" })
		r.Times.Jobs--
	}},
	{"a schedule stands still", "schedule", func(h *hurt) {
		for i := range h.records {
			if r := &h.records[i]; r.Kind == history.ScheduleSeen && r.Key == "all" && r.Times.Due > 0 {
				r.Times.Due -= 20_000
			}
		}
	}},
}
