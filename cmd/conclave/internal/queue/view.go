package queue

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

type jobJSON struct {
	Queue       string            `json:"queue"`
	ID          conclave.JobID    `json:"job_id"`
	State       string            `json:"state"`
	Body        output.Text       `json:"body"`
	Receipt     conclave.Token    `json:"receipt,omitempty"`
	Attempt     int               `json:"attempt"`
	MaxAttempts int               `json:"max_attempts"`
	Priority    int               `json:"priority"`
	Group       string            `json:"group,omitempty"`
	AnyOrder    bool              `json:"any_order,omitempty"`
	Lane        string            `json:"lane,omitempty"`
	Timeout     output.Duration   `json:"job_timeout,omitempty"`
	TimeoutIn   output.Duration   `json:"timeout_in,omitempty"`
	Stack       string            `json:"stack,omitempty"`
	Behind      conclave.JobID    `json:"behind,omitempty"`
	DedupID     string            `json:"dedup_id,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	Key         string            `json:"key"`
	Enqueued    time.Time         `json:"enqueued"`
	DueIn       output.Duration   `json:"due_in,omitempty"`
	Worker      *output.Card      `json:"worker,omitempty"`
	Note        string            `json:"note,omitempty"`
	Result      *output.Text      `json:"result,omitempty"`
	History     []attemptJSON     `json:"history,omitempty"`
}

type attemptJSON struct {
	Attempt int          `json:"attempt"`
	Worker  *output.Card `json:"worker"`
	Ended   time.Time    `json:"ended"`
	Outcome string       `json:"outcome"`
	Reason  string       `json:"reason,omitempty"`
}

func claimView(queue string, j *conclave.Job) jobJSON {
	return jobJSON{
		Queue: queue, ID: j.ID, State: conclave.JobClaimed.String(), Body: output.Text(j.Body), Receipt: j.Receipt,
		Attempt: j.Attempt, MaxAttempts: j.MaxAttempts, Priority: j.Priority, Group: j.Group,
		Lane: j.Lane, Headers: j.Headers, Enqueued: j.Enqueued, Key: j.Key,
	}
}

func jobView(queue string, j *conclave.JobInfo) jobJSON {
	view := jobJSON{
		Queue: queue, ID: j.ID, State: j.State.String(), Body: output.Text(j.Body), Receipt: j.Receipt,
		Attempt: j.Attempt, MaxAttempts: j.MaxAttempts, Priority: j.Priority, Group: j.Group, DedupID: j.DedupID,
		AnyOrder: j.AnyOrder, Behind: j.Behind, Lane: j.Lane, Timeout: output.Duration(j.Timeout), TimeoutIn: output.Duration(j.TimeoutIn), Stack: j.Stack,
		Headers: j.Headers, Key: j.Key, Enqueued: j.Enqueued, DueIn: output.Duration(j.DueIn), Worker: output.NewCard(j.Worker), Note: j.Note,
	}
	if len(j.Result) > 0 {
		result := output.Text(j.Result)
		view.Result = &result
	}
	for _, past := range j.History {
		view.History = append(view.History, attemptJSON{past.Attempt, output.NewCard(&past.Worker), past.Ended, past.Outcome, past.Reason})
	}
	return view
}

// jobTable returns a list of jobs. A wide one also has their groups and notes, and the jobs that
// block them. The narrow table keeps its columns for existing scripts.
func jobTable(jobs []*conclave.JobInfo, wide bool) (head []string, rows [][]string) {
	head = []string{"JOB", "STATE", "PRIORITY", "ATTEMPT", "DUE", "WORKER"}
	if wide {
		head = append(head, "GROUP", "NOTE")
	}
	for _, j := range jobs {
		row := []string{
			j.ID.String(), j.State.String(), fmt.Sprint(j.Priority),
			fmt.Sprintf("%d/%d", j.Attempt, j.MaxAttempts), due(j, wide), "",
		}
		if j.Worker != nil {
			row[len(row)-1] = j.Worker.String()
		}
		if wide {
			row = append(row, j.Group, excerpt([]byte(j.Note)))
		}
		rows = append(rows, append(row, excerpt(j.Body)))
	}
	return append(head, "BODY"), rows
}

// due returns when a job proceeds: after a time or, in a wide table, after another job.
func due(j *conclave.JobInfo, wide bool) string {
	switch {
	case j.DueIn > 0:
		return output.FormatDuration(j.DueIn)
	case wide && j.Behind != 0:
		return "after job " + j.Behind.String()
	}
	return ""
}

// excerpt returns the beginning of a body, short enough for a table.
func excerpt(body []byte) string {
	const most = 60
	if runes := []rune(string(body)); len(runes) > most {
		return string(runes[:most-1]) + "…"
	}
	return string(body)
}

func printJob(w io.Writer, j *conclave.JobInfo) {
	fmt.Fprintf(w, "job:      %d, %s\nbody:     %s\nattempt:  %d of %d\npriority: %d\nenqueued: %s\n",
		j.ID, j.State, j.Body, j.Attempt, j.MaxAttempts, j.Priority, output.FormatTime(j.Enqueued))
	line := func(name, value string) {
		if value != "" {
			fmt.Fprintf(w, "%-9s %s\n", name+":", value)
		}
	}
	line("group", j.Group)
	if j.AnyOrder {
		line("order", "any")
	}
	line("lane", j.Lane)
	line("dedup", j.DedupID)
	if j.TimeoutIn > 0 {
		line("timeout", "in "+output.FormatDuration(j.TimeoutIn))
	} else if j.Timeout > 0 {
		line("timeout", output.FormatDuration(j.Timeout))
	}
	if j.Worker != nil {
		line("worker", fmt.Sprintf("%s, receipt %d", j.Worker, j.Receipt))
	}
	line("note", j.Note)
	if j.DueIn > 0 {
		line("due", "in "+output.FormatDuration(j.DueIn))
	}
	if j.Behind != 0 {
		line("behind", "job "+j.Behind.String())
	}
	for name, value := range output.Sorted(j.Headers) {
		line("header", name+"="+value)
	}
	line("result", string(j.Result))
	for _, past := range j.History {
		if !IsAttempt(past) {
			line("history", fmt.Sprintf("%s, %s", output.FormatTime(past.Ended), Outcome(past)))
			continue
		}
		line("history", fmt.Sprintf("attempt %d by %s, %s, %s", past.Attempt, past.Worker, output.FormatTime(past.Ended), Outcome(past)))
	}
	for frame := range strings.Lines(j.Stack) {
		line("stack", strings.TrimSuffix(frame, "\n"))
	}
}

// IsAttempt reports whether an entry in a job's history is a worker's attempt. An administrator can
// also bury a job that is not claimed.
func IsAttempt(past conclave.JobAttempt) bool { return !past.Worker.Since.IsZero() }

// Outcome returns how an attempt ended, with the reason if there is one.
func Outcome(past conclave.JobAttempt) string {
	if past.Reason == "" {
		return past.Outcome
	}
	return past.Outcome + ": " + past.Reason
}

type statsJSON struct {
	Queue          string          `json:"queue"`
	Ready          int64           `json:"ready"`
	Delayed        int64           `json:"delayed"`
	Claimed        int64           `json:"claimed"`
	Dead           int64           `json:"dead"`
	Done           int64           `json:"done"`
	Blocked        int64           `json:"blocked"`
	WaitingWorkers int64           `json:"waiting_workers"`
	Enqueued       int64           `json:"enqueued_total"`
	Acked          int64           `json:"acked_total"`
	Nacked         int64           `json:"nacked_total"`
	Expired        int64           `json:"expired_total"`
	OldestReady    output.Duration `json:"oldest_ready"`
	Stalled        output.Duration `json:"stalled,omitempty"`
	HeldBy         conclave.HeldBy `json:"held_by,omitempty"`
	Policy         policyJSON      `json:"policy,omitzero"`
	Pause          pauseJSON       `json:"pause,omitzero"`
}

type policyJSON struct {
	MaxRunning        int64           `json:"max_running,omitempty"`
	MaxRunningPerLane int64           `json:"max_running_per_lane,omitempty"`
	Rate              int64           `json:"rate,omitempty"`
	RatePeriod        output.Duration `json:"rate_period,omitempty"`
	Burst             int64           `json:"burst,omitempty"`
	JobTimeout        output.Duration `json:"job_timeout,omitempty"`
	RetainDone        output.Duration `json:"retain_done,omitempty"`
	ExpireDead        output.Duration `json:"expire_dead,omitempty"`
}

type pauseJSON struct {
	Reason    string          `json:"reason"`
	Since     time.Time       `json:"since"`
	ResumesIn output.Duration `json:"resumes_in,omitempty"`
}

func statsView(s *conclave.QueueStats) statsJSON {
	p := s.Policy
	return statsJSON{
		s.Queue, s.Ready, s.Delayed, s.Claimed, s.Dead, s.Done, s.Blocked, s.WaitingWorkers,
		s.Enqueued, s.Acked, s.Nacked, s.Expired, output.Duration(s.OldestReady), output.Duration(s.Stalled), s.HeldBy,
		policyJSON{
			p.MaxRunning, p.MaxRunningPerLane, p.Rate, output.Duration(p.RatePeriod), p.Burst, output.Duration(p.JobTimeout),
			output.Duration(p.RetainDone), output.Duration(p.ExpireDead),
		},
		pauseJSON{s.Pause.Reason, s.Pause.Since, output.Duration(s.Pause.ResumesIn)},
	}
}

var queues = cli.Resource[*conclave.QueueStats, statsJSON]{
	List: (*conclave.Client).Queues, Name: func(s *conclave.QueueStats) string { return s.Queue },
	View: statsView, Header: []string{"QUEUE", "READY", "DELAYED", "CLAIMED", "BLOCKED", "DEAD", "DONE", "WORKERS WAITING", "OLDEST READY"}, Row: statsRow, Plain: printStats,
}

func getStats(c *conclave.Client, ctx context.Context, queue string) (*conclave.QueueStats, error) {
	return c.Queue(queue).Stats(ctx)
}

func statsRow(s *conclave.QueueStats) []string {
	last := oldest(s)
	if s.Pause.Paused {
		last += " (paused)"
	}
	return []string{
		s.Queue, fmt.Sprint(s.Ready), fmt.Sprint(s.Delayed), fmt.Sprint(s.Claimed), fmt.Sprint(s.Blocked),
		fmt.Sprint(s.Dead), fmt.Sprint(s.Done), fmt.Sprint(s.WaitingWorkers), last,
	}
}

// oldest returns how long the oldest ready job has been ready.
func oldest(s *conclave.QueueStats) string {
	if s.Ready == 0 {
		return "-"
	}
	return output.FormatDuration(s.OldestReady)
}

func printStats(w io.Writer, s *conclave.QueueStats) {
	fmt.Fprintf(w, "queue:    %s\n", s.Queue)
	for _, count := range []struct {
		name string
		n    int64
	}{
		{"ready", s.Ready}, {"delayed", s.Delayed}, {"claimed", s.Claimed}, {"blocked", s.Blocked}, {"dead", s.Dead}, {"done", s.Done},
	} {
		fmt.Fprintf(w, "%-9s %d\n", count.name+":", count.n)
	}
	fmt.Fprintf(w, "workers waiting: %d\noldest ready:    %s\nsince it exists: %d enqueued, %d acked, %d nacked, %d expired\n",
		s.WaitingWorkers, oldest(s), s.Enqueued, s.Acked, s.Nacked, s.Expired)
	if s.Policy != (conclave.QueuePolicy{}) {
		fmt.Fprintf(w, "policy:          %s\n", policyText(s))
	}
	if s.Pause.Paused {
		fmt.Fprintf(w, "state:           %s\n", pauseText(s))
	} else if s.HeldBy != "" {
		fmt.Fprintf(w, "held back by:    %s\n", s.HeldBy)
	}
}
