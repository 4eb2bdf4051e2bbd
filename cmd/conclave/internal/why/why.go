package why

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/barrier"
	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/mutex"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/queue"
	conclave "github.com/conclavehq/conclave/sdk"
)

const whyHelp = `Explain what a mutex, election, barrier, queue, schedule, service, counter, rate limit or
partition group is waiting for. The output names the holders, when their holds began and
expire, what they are waiting for in turn, and the command that ends the wait.

With JOB or INSTANCE, this explains one job or service instance.`

const whyExample = `  conclave why invoice/42
  conclave why emails 17
  conclave why nightly`

// Commands returns the why command.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newWhyCommand(a)}
}

func newWhyCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "why NAME [JOB|INSTANCE]", Short: "Explain what a resource is waiting for", Long: whyHelp, Example: whyExample,
		Args: cli.Args("NAME", "[JOB]"), ValidArgsFunction: a.Complete(mutex.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				w := &explainer{ctx: ctx, client: c, command: a.CommandPrefix(), name: args[0], seen: make(map[conclave.LeaseID]bool)}
				reasons := []func() error{w.mutex, w.election, w.barrier, w.schedule, w.queue, w.service, w.counter, w.rate, w.group}
				if len(args) > 1 {
					reasons = []func() error{func() error { return w.part(args[1]) }}
				}
				denied := ""
				for _, reason := range reasons {
					switch err := reason(); {
					case errors.Is(err, conclave.ErrPermissionDenied):
						denied = " among the resources that this user can read"
					case err != nil && !errors.Is(err, conclave.ErrNotUpgraded):
						return err
					}
				}
				if w.out.Len() == 0 {
					return cli.Exit(cli.ExitFailed, fmt.Sprintf("no holders or waiters found for %q%s", args[0], denied))
				}
				text := strings.TrimSuffix(w.out.String(), "\n")
				lines := strings.Split(text, "\n")
				var rows [][]string
				for _, line := range lines {
					rows = append(rows, []string{line})
				}
				return a.Print(output.Result{Data: map[string]any{"name": args[0], "why": lines}, Header: []string{"WHY"},
					Rows: rows, Plain: func(w io.Writer) { fmt.Fprintln(w, text) }})
			})
		},
	}
}

// explainer collects the explanations for one name.
type explainer struct {
	ctx     context.Context
	client  *conclave.Client
	command string // the prefix of suggested commands
	name    string
	out     bytes.Buffer
	seen    map[conclave.LeaseID]bool // the sessions on the current path, to detect cycles
}

func (w *explainer) printf(depth int, format string, args ...any) {
	fmt.Fprintf(&w.out, strings.Repeat("  ", depth)+format+"\n", args...)
}

func (w *explainer) mutex() error {
	m, err := w.client.GetMutex(w.ctx, w.name)
	if err != nil || m.Hold == nil && m.Waiting == 0 && m.DelayedFor == 0 {
		return err
	}
	w.holders(0, m)
	for _, waiter := range m.Waiters {
		w.printf(1, "%s has been waiting since %s, at position %d", waiter.Card, output.FormatTime(waiter.Card.Since), waiter.Position)
	}
	if m.Hold != nil {
		w.printf(0, "to force its release: %s mutex break %s --reason TEXT", w.command, output.ShellQuote(w.name))
	}
	return nil
}

// holders describes the holders of a mutex and their waits.
func (w *explainer) holders(depth int, m *conclave.MutexInfo) {
	holds := m.Sharers
	if len(holds) == 0 && m.Hold != nil {
		holds = append(holds, *m.Hold)
	}
	for _, hold := range holds {
		w.printf(depth, "mutex %q is held by %s since %s, and expires in %s unless renewed", m.Name, hold.Card, output.FormatTime(hold.Card.Since), output.FormatDuration(hold.ExpiresIn))
		w.waits(depth+1, hold.Lease, hold.Card, hold.WaitsFor)
	}
	switch {
	case m.DelayedFor > 0:
		w.printf(depth, "mutex %q is blocked by its lock delay for another %s, because its last holder was lost", m.Name, output.FormatDuration(m.DelayedFor))
	case len(holds) == 0:
		w.printf(depth, "mutex %q is free", m.Name)
	}
}

func (w *explainer) election() error {
	e, err := w.client.Election(w.name).Info(w.ctx)
	if err != nil || e.Leader == nil && e.Waiting == 0 {
		return err
	}
	w.leader(0, e)
	for _, c := range e.Candidates {
		w.printf(1, "%s has been a candidate since %s, priority %d", c.Card, output.FormatTime(c.Card.Since), c.Priority)
	}
	if e.Leader != nil {
		w.printf(0, "to end the term: %s election resign %s --reason TEXT", w.command, output.ShellQuote(w.name))
	}
	return nil
}

func (w *explainer) leader(depth int, e *conclave.ElectionInfo) {
	if e.Leader == nil {
		w.printf(depth, "election %q has no leader", e.Name)
		return
	}
	w.printf(depth, "election %q is led by %s since %s, and expires in %s unless renewed",
		e.Name, e.Leader.Card, output.FormatTime(e.Leader.Card.Since), output.FormatDuration(e.Leader.ExpiresIn))
	w.waits(depth+1, e.Leader.Lease, e.Leader.Card, nil)
}

// waits describes the resources that a session waits for, and their holders. A nested command waits
// with its own session; mutexes lists those waits.
func (w *explainer) waits(depth int, session conclave.LeaseID, card conclave.Card, mutexes []string) {
	if w.seen[session] {
		w.printf(depth, "%s is listed above: this is a wait-for cycle", card)
		return
	}
	w.seen[session] = true
	defer delete(w.seen, session)
	var things []string
	for _, name := range mutexes {
		if thing := "mutex/" + name; !slices.Contains(things, thing) {
			things = append(things, thing)
		}
	}
	if lease, err := w.client.GetLease(w.ctx, session); err == nil { // otherwise it has expired, or the user cannot read it
		for _, owned := range lease.Owns {
			if thing, waits := strings.CutPrefix(owned, "waits for "); waits && !slices.Contains(things, thing) {
				things = append(things, thing)
			}
		}
	}
	for _, thing := range things {
		kind, name, _ := strings.Cut(thing, "/")
		w.printf(depth, "%s waits for %s %q", card, kind, name)
		switch kind {
		case "mutex":
			if m, err := w.client.GetMutex(w.ctx, name); err == nil {
				w.holders(depth+1, m)
			}
		case "election":
			if e, err := w.client.Election(name).Info(w.ctx); err == nil {
				w.leader(depth+1, e)
			}
		case "barrier":
			if b, err := w.client.Barrier(name).Info(w.ctx); err == nil {
				w.entered(depth+1, b)
			}
		case "counter":
			if c, err := w.client.Counter(name).Info(w.ctx); err == nil {
				w.count(depth+1, c)
			}
		}
	}
}

// entered describes the rounds of a barrier that still lack parties.
func (w *explainer) entered(depth int, b *conclave.BarrierInfo) {
	for _, r := range b.Rounds {
		if !r.Begun {
			w.printf(depth, "barrier %q waits for more parties: %d of %d have entered", b.Name, r.Inside, r.Parties)
		}
	}
}

func (w *explainer) barrier() error {
	b, err := w.client.Barrier(w.name).Info(w.ctx)
	if err != nil || len(b.Rounds) == 0 {
		return err
	}
	barrier.Print(&w.out, b)
	w.printf(0, "to abort it: %s barrier break %s --reason TEXT", w.command, output.ShellQuote(w.name))
	return nil
}

func (w *explainer) queue() error {
	s, err := w.client.Queue(w.name).Stats(w.ctx)
	if errors.Is(err, conclave.ErrQueueNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	switch {
	case s.Ready > 0 && s.Claimed > 0:
		w.printf(0, "queue %q has %s ready and %d claimed", w.name, output.Count(s.Ready, "job"), s.Claimed)
	case s.Ready > 0:
		w.printf(0, "queue %q has %s ready, but no worker is claiming jobs", w.name, output.Count(s.Ready, "job"))
	case s.Delayed+s.Claimed+s.Blocked+s.Dead == 0:
		w.printf(0, "queue %q is empty; waiting workers: %d", w.name, s.WaitingWorkers)
	default:
		w.printf(0, "queue %q has no ready jobs: %d claimed, %d delayed, %d blocked by their group and %d dead", w.name, s.Claimed, s.Delayed, s.Blocked, s.Dead)
	}
	w.printf(0, "to see why a job waits: %s why %s JOB", w.command, output.ShellQuote(w.name))
	return nil
}

func (w *explainer) service() error {
	for instance, err := range w.client.Instances(w.ctx, w.name) {
		if err != nil {
			return err
		}
		w.instance(&instance)
	}
	return nil
}

func (w *explainer) instance(i *conclave.Instance) {
	w.printf(0, "instance %q of service %q at %s is %s, registered by %s since %s", i.ID, i.Service, i.Address, i.Status, i.Card, output.FormatTime(i.Card.Since))
}

// part explains one job or instance.
func (w *explainer) part(id string) error {
	for instance, err := range w.client.Instances(w.ctx, w.name) {
		if err != nil {
			break
		}
		if instance.ID == id {
			w.instance(&instance)
			if lease, err := w.client.GetLease(w.ctx, instance.Lease); err == nil {
				w.printf(1, "it expires in %s unless renewed", output.FormatDuration(lease.Remaining))
			}
			w.waits(1, instance.Lease, instance.Card, nil)
			w.printf(0, "to remove it: %s service deregister %s %s", w.command, output.ShellQuote(w.name), output.ShellQuote(id))
			return nil
		}
	}
	number, err := strconv.ParseUint(id, 10, 64)
	if err != nil {
		return cli.UsageErrorf("%q has no instance %q, and a job ID must be a number", w.name, id)
	}
	job, err := w.client.Queue(w.name).Get(w.ctx, conclave.JobID(number))
	if err != nil {
		return err
	}
	w.job(0, w.name, job)
	for depth := 1; depth <= 2 && job.Behind != 0; depth++ { // the first of a group may wait, too
		if job, err = w.client.Queue(w.name).Get(w.ctx, job.Behind); err != nil {
			break
		}
		w.job(depth, w.name, job)
	}
	return nil
}

func (w *explainer) job(depth int, queueName string, j *conclave.JobInfo) {
	switch j.State {
	case conclave.JobReady:
		w.printf(depth, "job %d is ready and waits for a worker; it was enqueued at %s", j.ID, output.FormatTime(j.Enqueued))
	case conclave.JobDelayed:
		goesOn := "will be retried"
		if j.Attempt == 0 {
			goesOn = "will be ready"
		}
		w.printf(depth, "job %d %s in %s; to run it now: %s queue kick %s %[1]d", j.ID, goesOn, output.FormatDuration(j.DueIn), w.command, output.ShellQuote(queueName))
	case conclave.JobBlocked:
		if j.AnyOrder {
			w.printf(depth, "job %d waits for its turn in group %q, after job %d", j.ID, j.Group, j.Behind)
			break
		}
		w.printf(depth, "job %d waits until job %d of its group %q is finished", j.ID, j.Behind, j.Group)
	case conclave.JobClaimed:
		w.printf(depth, "job %d is claimed by %s since %s; the claim expires in %s unless extended", j.ID, j.Worker, output.FormatTime(j.Worker.Since), output.FormatDuration(j.DueIn))
		if j.Note != "" {
			w.printf(depth+1, "progress: %s", output.OneLine(j.Note))
		}
		if j.Worker != nil {
			w.waits(depth+1, j.Lease, *j.Worker, nil)
		}
	case conclave.JobDead:
		w.printf(depth, "job %d is dead after %d attempts; to retry it: %s queue kick %s %[1]d", j.ID, j.Attempt, w.command, output.ShellQuote(queueName))
	default:
		w.printf(depth, "job %d is %s", j.ID, j.State)
	}
	if n := len(j.History); n > 0 {
		if past := j.History[n-1]; queue.IsAttempt(past) {
			w.printf(depth+1, "the last attempt, by %s, ended at %s: %s", past.Worker, output.FormatTime(past.Ended), queue.Outcome(past))
		} else {
			w.printf(depth+1, "%s at %s", queue.Outcome(past), output.FormatTime(past.Ended))
		}
	}
}
