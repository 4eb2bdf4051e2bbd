package check

import (
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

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
		r.Call, r.Return = r.Call+100*time.Millisecond, r.Return+100*time.Millisecond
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
