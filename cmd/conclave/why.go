package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	conclave "github.com/conclavehq/conclave/sdk"
)

const whyHelp = `Say what a lock, an election, a barrier, a queue, a schedule, a service, a counter, a rate limit or
a group with partitions waits for: who has it, since when and until when, what they wait for in turn,
and how an administrator can end it. With JOB, say it of a job, and with INSTANCE of an instance.`

const whyExample = `  conclave why invoice/42
  conclave why emails 17
  conclave why nightly`

func newWhyCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "why NAME [JOB|INSTANCE]", Short: "Say what something waits for, and who has it", Long: whyHelp, Example: whyExample,
		Args: takes("NAME", "[JOB]"), ValidArgsFunction: a.complete(mutexNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				w := &why{ctx: ctx, client: c, command: a.command(), name: args[0], seen: make(map[conclave.LeaseID]bool)}
				reasons := []func() error{w.mutex, w.election, w.barrier, w.schedule, w.queue, w.service, w.counter, w.rate, w.group}
				if len(args) > 1 {
					reasons = []func() error{func() error { return w.part(args[1]) }}
				}
				denied := ""
				for _, reason := range reasons {
					switch err := reason(); {
					case errors.Is(err, conclave.ErrPermissionDenied):
						denied = ", as far as this user may read"
					case err != nil && !errors.Is(err, conclave.ErrNotUpgraded):
						return err
					}
				}
				if w.out.Len() == 0 {
					return &exitError{exitFailed, fmt.Sprintf("nobody has or waits for anything called %q%s", args[0], denied)}
				}
				text := strings.TrimSuffix(w.out.String(), "\n")
				lines := strings.Split(text, "\n")
				var rows [][]string
				for _, line := range lines {
					rows = append(rows, []string{line})
				}
				return a.print(answer{data: map[string]any{"name": args[0], "why": lines}, head: []string{"WHY"},
					rows: rows, plain: func(w io.Writer) { fmt.Fprintln(w, text) }})
			})
		},
	}
}

// why collects the reasons for one name.
type why struct {
	ctx     context.Context
	client  *conclave.Client
	command string // how commands begin that can end a wait
	name    string
	out     bytes.Buffer
	seen    map[conclave.LeaseID]bool // sessions whose waits were told
}

func (w *why) say(depth int, format string, args ...any) {
	fmt.Fprintf(&w.out, strings.Repeat("  ", depth)+format+"\n", args...)
}

func (w *why) mutex() error {
	m, err := w.client.GetMutex(w.ctx, w.name)
	if err != nil || m.Hold == nil && m.Waiting == 0 && m.DelayedFor == 0 {
		return err
	}
	w.holders(0, m)
	for _, waiter := range m.Waiters {
		w.say(1, "%s waits for it since %s, %d. in line", waiter.Card, clock(waiter.Card.Since), waiter.Position)
	}
	if m.Hold != nil {
		w.say(0, "to take it away: %s mutex break %s --reason WHY", w.command, shellWord(w.name))
	}
	return nil
}

// holders says who has a mutex, and what they wait for.
func (w *why) holders(depth int, m *conclave.MutexInfo) {
	holds := m.Sharers
	if len(holds) == 0 && m.Hold != nil {
		holds = append(holds, *m.Hold)
	}
	for _, hold := range holds {
		w.say(depth, "mutex %q is held by %s since %s, for %s more unless renewed", m.Name, hold.Card, clock(hold.Card.Since), short(hold.ExpiresIn))
		w.waits(depth+1, hold.Lease, hold.Card, hold.WaitsFor)
	}
	switch {
	case m.DelayedFor > 0:
		w.say(depth, "mutex %q is kept free for another %s, because its last holder was lost", m.Name, short(m.DelayedFor))
	case len(holds) == 0:
		w.say(depth, "mutex %q is free", m.Name)
	}
}

func (w *why) election() error {
	e, err := w.client.Election(w.name).Info(w.ctx)
	if err != nil || e.Leader == nil && e.Waiting == 0 {
		return err
	}
	w.leader(0, e)
	for _, c := range e.Candidates {
		w.say(1, "%s stands since %s, priority %d", c.Card, clock(c.Card.Since), c.Priority)
	}
	if e.Leader != nil {
		w.say(0, "to end the term: %s election resign %s --reason WHY", w.command, shellWord(w.name))
	}
	return nil
}

func (w *why) leader(depth int, e *conclave.ElectionInfo) {
	if e.Leader == nil {
		w.say(depth, "election %q has no leader", e.Name)
		return
	}
	w.say(depth, "election %q is led by %s since %s, for %s more unless renewed",
		e.Name, e.Leader.Card, clock(e.Leader.Card.Since), short(e.Leader.ExpiresIn))
	w.waits(depth+1, e.Leader.Lease, e.Leader.Card, nil)
}

// waits says what a session waits for, and who has that. A command under a hold waits with a session
// of its own; mutexes are those for which it does.
func (w *why) waits(depth int, session conclave.LeaseID, card conclave.Card, mutexes []string) {
	if w.seen[session] {
		w.say(depth, "%s is named above: they wait for each other", card)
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
	if lease, err := w.client.GetLease(w.ctx, session); err == nil { // else it has ended, or is not for this user to see
		for _, owned := range lease.Owns {
			if thing, waits := strings.CutPrefix(owned, "waits for "); waits && !slices.Contains(things, thing) {
				things = append(things, thing)
			}
		}
	}
	for _, thing := range things {
		kind, name, _ := strings.Cut(thing, "/")
		w.say(depth, "%s waits for %s %q", card, kind, name)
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

// entered says how many are still missing for a round of a barrier to begin.
func (w *why) entered(depth int, b *conclave.BarrierInfo) {
	for _, r := range b.Rounds {
		if !r.Begun {
			w.say(depth, "barrier %q waits for more: %d of %d have entered", b.Name, r.Inside, r.Parties)
		}
	}
}

func (w *why) barrier() error {
	b, err := w.client.Barrier(w.name).Info(w.ctx)
	if err != nil || len(b.Rounds) == 0 {
		return err
	}
	printBarrier(&w.out, b)
	w.say(0, "to end it for all: %s barrier break %s --reason WHY", w.command, shellWord(w.name))
	return nil
}

func (w *why) queue() error {
	s, err := w.client.Queue(w.name).Stats(w.ctx)
	if errors.Is(err, conclave.ErrQueueNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	switch {
	case s.Ready > 0 && s.Claimed > 0:
		w.say(0, "queue %q has %s ready, and %d at workers", w.name, counted(s.Ready, "job"), s.Claimed)
	case s.Ready > 0:
		w.say(0, "queue %q has %s ready, and no worker takes one", w.name, counted(s.Ready, "job"))
	case s.Delayed+s.Claimed+s.Blocked+s.Dead == 0:
		w.say(0, "queue %q is empty, and %d workers wait", w.name, s.WaitingWorkers)
	default:
		w.say(0, "queue %q has %d jobs at workers, %d delayed, %d behind others of their group and %d dead", w.name, s.Claimed, s.Delayed, s.Blocked, s.Dead)
	}
	w.say(0, "to see why a job waits: %s why %s JOB", w.command, shellWord(w.name))
	return nil
}

func (w *why) service() error {
	for instance, err := range w.client.Instances(w.ctx, w.name) {
		if err != nil {
			return err
		}
		w.instance(&instance)
	}
	return nil
}

func (w *why) instance(i *conclave.Instance) {
	w.say(0, "instance %q of service %q at %s is %s, registered by %s since %s", i.ID, i.Service, i.Address, i.Status, i.Card, clock(i.Card.Since))
}

// part says it of a job or of an instance.
func (w *why) part(id string) error {
	for instance, err := range w.client.Instances(w.ctx, w.name) {
		if err != nil {
			break
		}
		if instance.ID == id {
			w.instance(&instance)
			if lease, err := w.client.GetLease(w.ctx, instance.Lease); err == nil {
				w.say(1, "it stays for %s more unless renewed", short(lease.Remaining))
			}
			w.waits(1, instance.Lease, instance.Card, nil)
			w.say(0, "to take it out: %s service deregister %s %s", w.command, shellWord(w.name), shellWord(id))
			return nil
		}
	}
	number, err := strconv.ParseUint(id, 10, 64)
	if err != nil {
		return usageErrorf("%q has no instance %q, and a job has a number", w.name, id)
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

func (w *why) job(depth int, queue string, j *conclave.JobInfo) {
	switch j.State {
	case conclave.JobReady:
		w.say(depth, "job %d is ready, and waits for a worker; it was added at %s", j.ID, clock(j.Enqueued))
	case conclave.JobDelayed:
		goesOn := "is tried again"
		if j.Attempt == 0 {
			goesOn = "is ready"
		}
		w.say(depth, "job %d %s in %s; at once: %s queue kick %s %[1]d", j.ID, goesOn, short(j.DueIn), w.command, shellWord(queue))
	case conclave.JobBlocked:
		if j.AnyOrder {
			w.say(depth, "job %d waits for its turn in group %q, after job %d", j.ID, j.Group, j.Behind)
			break
		}
		w.say(depth, "job %d waits until job %d of its group %q is finished", j.ID, j.Behind, j.Group)
	case conclave.JobClaimed:
		w.say(depth, "job %d is at %s since %s; it is free in %s unless the claim is extended", j.ID, j.Worker, clock(j.Worker.Since), short(j.DueIn))
		if j.Note != "" {
			w.say(depth+1, "its worker notes: %s", oneLine(j.Note))
		}
		if j.Worker != nil {
			w.waits(depth+1, j.Lease, *j.Worker, nil)
		}
	case conclave.JobDead:
		w.say(depth, "job %d is dead after %d attempts; again: %s queue kick %s %[1]d", j.ID, j.Attempt, w.command, shellWord(queue))
	default:
		w.say(depth, "job %d is %s", j.ID, j.State)
	}
	if n := len(j.History); n > 0 {
		if past := j.History[n-1]; isAttempt(past) {
			w.say(depth+1, "the last attempt, by %s, ended at %s: %s", past.Worker, clock(past.Ended), outcome(past))
		} else {
			w.say(depth+1, "%s at %s", outcome(past), clock(past.Ended))
		}
	}
}

// shellWord returns a name as a word for the shell. One with control characters has no such word.
func shellWord(name string) string {
	switch {
	case strings.ContainsFunc(name, unicode.IsControl):
		return "NAME"
	case name != "" && !strings.HasPrefix(name, "-") && !strings.ContainsFunc(name, func(r rune) bool { return !strings.ContainsRune(plainLetters, r) }):
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

// plainLetters mean themselves to a shell.
const plainLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:@%+,"
