package queue

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/schedules"
	conclave "github.com/conclavehq/conclave/sdk"
)

const scheduleHelp = `Enqueue jobs on a cron schedule. The cluster enqueues one job for each scheduled time, also
across leader changes, so no scheduler process is needed. Workers process the jobs with
"conclave queue take".`

const scheduleExample = `  conclave schedule create nightly --cron '0 3 * * *' --tz Europe/Berlin --queue reports all
  conclave schedule create poll --cron '@every 30s' --queue polls --no-overlap ''
  conclave schedule show nightly
  conclave schedule run nightly`

func newScheduleCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("schedule", "Enqueue jobs on a cron schedule", scheduleHelp,
		newScheduleCreateCommand(a), scheduled.ListCommand(a, "List schedules"),
		scheduled.ShowCommand(a, "show NAME", "Show a schedule and its next run times", getSchedule),
		newScheduleRunCommand(a),
		a.ActionCommand("pause", "Pause a schedule", scheduled.Names, pauseSchedule),
		a.ActionCommand("resume", "Resume a schedule at its next run time", scheduled.Names, resumeSchedule),
		a.ActionCommand("delete", "Delete a schedule, keeping its jobs", scheduled.Names, deleteSchedule))
	group.Example = scheduleExample
	return group
}

// missedPolicies has the values of --missed.
var missedPolicies = map[string]conclave.Missed{"once": conclave.MissedOnce, "all": conclave.MissedAll, "none": conclave.MissedNone}

func newScheduleCreateCommand(a *cli.App) *cobra.Command {
	var (
		schedule conclave.Schedule
		job      enqueueFlags
		missed   string
		replace  bool
	)
	cmd := &cobra.Command{
		Use:   "create NAME --cron EXPRESSION --queue QUEUE [BODY]",
		Short: "Create a schedule and print its next run times",
		Long: `Create a schedule and print its next run times, in the schedule's time zone.

EXPRESSION has the five fields of crontab(5) (minute, hour, day of month, month, day of
week), or is a shorthand such as @hourly, @daily, @weekly or @every 90s. Without BODY, the
job body is read from standard input.`,
		Args: cli.Args("NAME", "[BODY]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var known bool
			if schedule.Missed, known = missedPolicies[missed]; !known {
				return cli.UsageErrorf("--missed %q: must be once, all or none", missed)
			}
			if schedule.Cron == "" {
				return cli.UsageErrorf("--cron is required: set it to the times, such as '0 3 * * *' or '@every 30s'")
			}
			if schedule.Queue == "" {
				return cli.UsageErrorf("--queue is required: name the queue that gets the jobs")
			}
			options, err := job.options(cmd)
			if err != nil {
				return err
			}
			body := ""
			if len(args) > 1 {
				body = args[1]
			} else if body, err = a.ReadStdin(cmd.Context()); err != nil {
				return err
			}
			schedule.Body, schedule.Options = []byte(body), options
			var how []conclave.ScheduleOption
			if replace {
				how = append(how, conclave.Replace())
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				next, err := c.Schedule(args[0]).Create(ctx, schedule, how...)
				if err != nil {
					return err
				}
				return a.Print(output.Result{Data: map[string]any{"name": args[0], "next": next}, Header: []string{"NAME", "NEXT"},
					Rows: [][]string{{args[0], clocks(next, schedule.TimeZone, ", ")}}, Plain: func(w io.Writer) {
						if len(next) == 0 {
							fmt.Fprintf(w, "the schedule is still paused; to resume it: %s schedule resume %s\n", a.CommandPrefix(), output.ShellQuote(args[0]))
							return
						}
						fmt.Fprintln(w, clocks(next, schedule.TimeZone, "\n"))
					}})
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&schedule.Cron, "cron", "", "cron expression, such as '0 3 * * *' (required)")
	flags.StringVar(&schedule.TimeZone, "tz", "", "time zone, such as Europe/Berlin (default: UTC)")
	flags.StringVar(&schedule.Queue, "queue", "", "queue that receives the jobs (required)")
	flags.StringVar(&missed, "missed", "once", "runs to catch up after an outage or a delay: once, all or none")
	flags.BoolVar(&schedule.NoOverlap, "no-overlap", false, "skip a run while an earlier job is unfinished")
	flags.BoolVar(&replace, "replace", false, "replace the schedule if it exists")
	job.define(cmd)
	return cmd
}

func newScheduleRunCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "run NAME",
		Short: "Enqueue a schedule's job now and print its ID",
		Long: `Enqueue a schedule's job now and print its ID. A schedule with --no-overlap rejects this
while an earlier job is unfinished.`,
		Args:              cli.Args("NAME"),
		ValidArgsFunction: a.Complete(scheduled.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				id, err := c.Schedule(args[0]).Run(ctx)
				if err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": args[0], "job_id": id}, id.String(), []string{"NAME", "JOB"}, args[0], id.String())
			})
		},
	}
}

var scheduled = cli.Resource[*conclave.ScheduleInfo, scheduleJSON]{
	List: (*conclave.Client).Schedules, Name: func(s *conclave.ScheduleInfo) string { return s.Name },
	View: scheduleView, Header: []string{"NAME", "CRON", "ZONE", "QUEUE", "NEXT", "LAST JOB", "JOBS"}, Row: scheduleRow, Plain: printSchedule,
}

func scheduleRow(s *conclave.ScheduleInfo) []string {
	next := "paused"
	if len(s.Next) > 0 {
		next = FormatScheduleTime(s.Next[0], s.TimeZone)
	}
	return []string{s.Name, s.Cron, ScheduleZone(s), s.Queue, next, s.LastJob.String(), fmt.Sprint(s.Jobs)}
}

func printSchedule(w io.Writer, s *conclave.ScheduleInfo) {
	fmt.Fprintf(w, "schedule: %s\ncron:     %s\nzone:     %s\nqueue:    %s\njobs:     %d\n", s.Name, s.Cron, ScheduleZone(s), s.Queue, s.Jobs)
	if s.LastJob != 0 {
		fmt.Fprintf(w, "last:     job %d for %s\n", s.LastJob, FormatScheduleTime(s.Last, s.TimeZone))
	}
	if s.Skipped > 0 {
		fmt.Fprintf(w, "skipped:  %d, because the last job was unfinished\n", s.Skipped)
	}
	if s.MissedTimes > 0 {
		fmt.Fprintf(w, "missed:   %d, the last at %s\n", s.MissedTimes, FormatScheduleTime(s.LastMissed, s.TimeZone))
	}
	for _, job := range s.BlockedBy {
		fmt.Fprintf(w, "blocked:  until job %d of queue %q is finished\n", job.ID, job.Queue)
	}
	if s.Problem != "" {
		fmt.Fprintf(w, "problem:  %s\n", s.Problem)
	}
	if s.Paused {
		fmt.Fprintln(w, "next:     paused")
		return
	}
	fmt.Fprintf(w, "next:     %s\n", clocks(s.Next, s.TimeZone, "\n          "))
}

// ScheduleZone returns the name of a schedule's time zone.
func ScheduleZone(s *conclave.ScheduleInfo) string {
	if s.TimeZone == "" {
		return "UTC"
	}
	return s.TimeZone
}

// FormatScheduleTime formats a time in a schedule's time zone, or in the local one if this machine
// does not know that zone.
func FormatScheduleTime(t time.Time, zone string) string {
	location, err := schedules.Zone(zone)
	if err != nil {
		return output.FormatTime(t)
	}
	return output.FormatTimeIn(t, location)
}

// clocks formats times in a schedule's zone.
func clocks(times []time.Time, zone, between string) string {
	texts := make([]string, len(times))
	for i, t := range times {
		texts[i] = FormatScheduleTime(t, zone)
	}
	return strings.Join(texts, between)
}

type scheduleJSON struct {
	Name      string         `json:"name"`
	Cron      string         `json:"cron"`
	TimeZone  string         `json:"time_zone,omitempty"`
	Queue     string         `json:"queue"`
	Missed    string         `json:"missed"`
	NoOverlap bool           `json:"no_overlap,omitempty"`
	Paused    bool           `json:"paused,omitempty"`
	Problem   string         `json:"problem,omitempty"`
	Next      []time.Time    `json:"next,omitempty"`
	LastJob   conclave.JobID `json:"last_job,omitempty"`
	Last      *time.Time     `json:"last,omitempty"`
	Jobs      int64          `json:"jobs"`
	Skipped   int64          `json:"skipped,omitempty"`

	MissedTimes int64              `json:"missed_times,omitempty"`
	LastMissed  time.Time          `json:"last_missed,omitzero"`
	BlockedBy   []scheduledJobJSON `json:"blocked_by,omitempty"`
}

type scheduledJobJSON struct {
	Queue string         `json:"queue"`
	ID    conclave.JobID `json:"job_id"`
}

func scheduleView(s *conclave.ScheduleInfo) scheduleJSON {
	view := scheduleJSON{
		Name: s.Name, Cron: s.Cron, TimeZone: s.TimeZone, Queue: s.Queue, NoOverlap: s.NoOverlap, Paused: s.Paused,
		Problem: s.Problem, Next: s.Next, LastJob: s.LastJob, Jobs: s.Jobs, Skipped: s.Skipped,
		MissedTimes: s.MissedTimes, LastMissed: s.LastMissed,
	}
	for _, job := range s.BlockedBy {
		view.BlockedBy = append(view.BlockedBy, scheduledJobJSON(job))
	}
	for name, policy := range missedPolicies {
		if policy == s.Missed {
			view.Missed = name
		}
	}
	if !s.Last.IsZero() {
		view.Last = &s.Last
	}
	return view
}

func getSchedule(c *conclave.Client, ctx context.Context, name string) (*conclave.ScheduleInfo, error) {
	return c.Schedule(name).Info(ctx)
}

func pauseSchedule(c *conclave.Client, ctx context.Context, name string) error {
	return c.Schedule(name).Pause(ctx)
}

func resumeSchedule(c *conclave.Client, ctx context.Context, name string) error {
	return c.Schedule(name).Resume(ctx)
}

func deleteSchedule(c *conclave.Client, ctx context.Context, name string) error {
	return c.Schedule(name).Delete(ctx)
}
