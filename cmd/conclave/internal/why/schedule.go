package why

import (
	"errors"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/queue"
	conclave "github.com/conclavehq/conclave/sdk"
)

// schedule explains when a schedule adds its next job, and what keeps its jobs from running.
func (w *explainer) schedule() error {
	s, err := w.client.Schedule(w.name).Info(w.ctx)
	if errors.Is(err, conclave.ErrScheduleNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	w.nextTime(s)
	if s.Problem != "" {
		w.printf(1, "last error: %s", output.OneLine(s.Problem))
	}
	if s.Skipped > 0 {
		w.printf(1, "it skipped %s because an earlier job was unfinished", output.Count(s.Skipped, "run"))
	}
	if s.MissedTimes > 0 {
		w.printf(1, "it missed %s while no job could be added, the last at %s", output.Count(s.MissedTimes, "run"), queue.FormatScheduleTime(s.LastMissed, s.TimeZone))
	}
	if err := w.scheduledJobs(s); err != nil {
		return err
	}
	if err := w.workers(s.Queue); err != nil {
		return err
	}
	if s.Paused {
		w.printf(0, "to resume it: %s schedule resume %s", w.command, output.ShellQuote(w.name))
	}
	return nil
}

func (w *explainer) nextTime(s *conclave.ScheduleInfo) {
	switch {
	case s.Paused && s.Problem != "":
		w.printf(0, "schedule %q was paused by the cluster", s.Name)
	case s.Paused:
		w.printf(0, "schedule %q is paused", s.Name)
	case len(s.Next) == 0:
		w.printf(0, "schedule %q has no next run: the node cannot evaluate %q in %s", s.Name, s.Cron, queue.ScheduleZone(s))
	case time.Until(s.Next[0]) < 0:
		w.printf(0, "schedule %q (%s, %s) has been due since %s", s.Name, s.Cron, queue.ScheduleZone(s), queue.FormatScheduleTime(s.Next[0], s.TimeZone))
	default:
		w.printf(0, "schedule %q (%s, %s) is next due at %s, in %s",
			s.Name, s.Cron, queue.ScheduleZone(s), queue.FormatScheduleTime(s.Next[0], s.TimeZone), output.FormatDuration(time.Until(s.Next[0])))
	}
}

// scheduledJobs explains the oldest job that blocks a schedule, or else its last job.
func (w *explainer) scheduledJobs(s *conclave.ScheduleInfo) error {
	ref := conclave.ScheduledJob{Queue: s.Queue, ID: s.LastJob}
	switch {
	case len(s.BlockedBy) > 0:
		ref = s.BlockedBy[0]
		w.printf(1, "it allows no overlap, and adds no job until job %d of queue %q is finished", ref.ID, ref.Queue)
		if later := int64(len(s.BlockedBy) - 1); later > 0 {
			w.printf(1, "it also waits for %s", output.Count(later, "later job"))
		}
	case s.LastJob != 0:
		w.printf(1, "its last job is job %d of queue %q, for %s", ref.ID, ref.Queue, queue.FormatScheduleTime(s.Last, s.TimeZone))
	default:
		w.printf(1, "it has added no job to queue %q yet", s.Queue)
		return nil
	}
	job, err := w.client.Queue(ref.Queue).Get(w.ctx, ref.ID)
	switch {
	case errors.Is(err, conclave.ErrJobNotFound), errors.Is(err, conclave.ErrQueueNotFound):
		w.printf(2, "job %d was finished or removed", ref.ID)
	case errors.Is(err, conclave.ErrPermissionDenied):
		w.printf(2, "the job's state requires read permission for queue %q", ref.Queue)
	case err != nil:
		return err
	default:
		w.job(2, ref.Queue, job)
	}
	if len(s.BlockedBy) > 0 {
		w.printf(2, "to cancel it: %s queue cancel %s %d", w.command, output.ShellQuote(ref.Queue), ref.ID)
	}
	return nil
}

// workers reports a schedule's queue if no worker uses it.
func (w *explainer) workers(queue string) error {
	stats, err := w.client.Queue(queue).Stats(w.ctx)
	switch {
	case errors.Is(err, conclave.ErrPermissionDenied):
		w.printf(1, "checking for workers requires read permission for queue %q", queue)
		return nil
	case errors.Is(err, conclave.ErrQueueNotFound):
		stats = &conclave.QueueStats{}
	case err != nil:
		return err
	}
	if stats.WaitingWorkers == 0 && stats.Claimed == 0 {
		w.printf(1, "no worker is waiting on queue %q, which has %s ready; to start one: %s queue take %s -- COMMAND",
			queue, output.Count(stats.Ready, "job"), w.command, output.ShellQuote(queue))
	}
	return nil
}
