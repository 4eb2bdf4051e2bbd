package barrier

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/counter"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	conclave "github.com/conclavehq/conclave/sdk"
)

const barrierHelp = `Synchronize processes on several hosts. A barrier lets a fixed number of parties start
and finish a step together. A gate blocks all processes until it is opened.`

const barrierExample = `  conclave barrier enter start --parties 3                  # wait for two more parties
  conclave barrier enter load --parties 3 -- ./load-part    # start and finish together
  conclave barrier wait release && ./begin                  # until: conclave barrier open release`

// Commands returns the barrier command.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newBarrierCommand(a)}
}

func newBarrierCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("barrier", "Synchronize processes at a barrier", barrierHelp, newBarrierEnterCommand(a),
		a.ActionCommand("open", "Open a gate and release its waiters", counter.Names, openGate),
		a.ActionCommand("close", "Close a gate, so that new arrivals wait", counter.Names, closeGate),
		newBarrierWaitCommand(a),
		barriers.ShowCommand(a, "show NAME", "Show the rounds and parties of a barrier", getBarrier),
		barriers.ListCommand(a, "List barriers that have parties"),
		newBarrierBreakCommand(a))
	group.Example = barrierExample
	return group
}

var lossPolicies = map[string]conclave.OnLoss{"wait": conclave.WaitOnLoss, "break": conclave.BreakOnLoss, "shrink": conclave.ShrinkOnLoss}

// barrierFlags are the flags of barrier enter.
type barrierFlags struct {
	session runner.SessionFlags
	parties int
	onLoss  string
	wait    time.Duration
	busy    runner.BusyFlag
}

func newBarrierEnterCommand(a *cli.App) *cobra.Command {
	var flags barrierFlags
	cmd := &cobra.Command{
		Use:   "enter NAME --parties N [-- COMMAND...]",
		Short: "Wait for N parties and print the round number",
		Long: `Wait until N parties have entered the barrier. Later arrivals join the next round.

With a command, all parties run it at the same time and then wait until it has exited
everywhere. The exit code is the command's, or 4 if the round is aborted, or 1 if that
second wait times out. The command receives CONCLAVE_BARRIER and CONCLAVE_ROUND.

A party is lost if it crashes or times out, or if its command fails. --on-loss selects
what the other parties do:
  wait     wait until a process with the same --identity replaces it and reruns the command
  break    abort the round for all parties
  shrink   continue without it; each party needs its own --identity`,
		Args:              cli.ArgsWithCommand("NAME"),
		ValidArgsFunction: a.Complete(barriers.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			own, command := cli.SplitCommand(cmd, args)
			policy, known := lossPolicies[flags.onLoss]
			switch {
			case !cmd.Flags().Changed("parties"):
				return cli.UsageErrorf("--parties is missing: set the number of parties to wait for")
			case flags.parties < 1 || flags.parties > maxParties:
				return cli.UsageErrorf("--parties %d: must be 1 to %d", flags.parties, maxParties)
			case !known:
				return cli.UsageErrorf("--on-loss %q: must be wait, break or shrink", flags.onLoss)
			case cmd.Flags().Changed("wait") && flags.wait <= 0:
				return cli.UsageErrorf("--wait %s: must be more than 0", output.FormatDuration(flags.wait))
			}
			if err := flags.busy.Check(); err != nil {
				return err
			}
			return enter(cmd.Context(), a, own[0], command, policy, flags)
		},
	}
	flags.session.Define(cmd)
	cmd.Flags().IntVar(&flags.parties, "parties", 0, "number of parties to wait for (required)")
	cmd.Flags().StringVar(&flags.onLoss, "on-loss", "wait", "action when a party is lost: wait, break or shrink")
	cmd.Flags().DurationVar(&flags.wait, "wait", 0, "maximum time to wait for the other parties (default: no limit)")
	flags.busy.Define(cmd)
	cli.CompleteFlag(cmd, "on-loss", "wait", "break", "shrink")
	return cmd
}

// maxParties is the server's limit.
const maxParties = 1000

// enter enters a barrier, runs the command and leaves with the others.
func enter(ctx context.Context, a *cli.App, name string, command []string, policy conclave.OnLoss, flags barrierFlags) error {
	var grace runner.Grace
	if command != nil {
		grace = flags.session.ReserveGrace(flags.session.TTL(), 0)
	}
	s, err := flags.session.Open(ctx, a)
	if err != nil {
		return err
	}
	defer runner.CloseSession(ctx, a, s)

	var round *conclave.Round
	err = waitForParties(ctx, a, name, "entered", flags, func(ctx context.Context) error {
		round, err = s.Barrier(name, flags.parties, policy).Enter(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if command == nil {
		if err := round.LeaveNow(ctx); err != nil {
			return err
		}
		return a.PrintOne(map[string]any{"name": name, "round": round.Number()}, round.Number().String(),
			[]string{"NAME", "ROUND"}, name, round.Number().String())
	}
	err = runner.Hold{
		Session:     s,
		Description: fmt.Sprintf("barrier %q", name),
		Context:     round.Context(),
		Release:     func(context.Context) error { return nil },
		Env:         []string{"CONCLAVE_BARRIER=" + name, "CONCLAVE_ROUND=" + round.Number().String()},
		Command:     command,
		Grace:       grace.In(s),
	}.Keep(ctx, a)
	if err != nil {
		return err // closing the session marks this party as lost
	}
	flags.busy = cli.ExitFailed // the command has run
	// Success means that all parties have left, so a failure here replaces the command's exit code.
	if err := waitForParties(ctx, a, name, "left", flags, round.Leave); err != nil {
		message, code := a.Explain(ctx, err)
		return cli.Exit(code, message+"; the command had already exited with code 0")
	}
	return nil
}

// waitForParties calls wait within --wait. done names the step, entered or left, in an error.
func waitForParties(ctx context.Context, a *cli.App, name, done string, flags barrierFlags, wait func(context.Context) error) error {
	limited := ctx
	if flags.wait > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, flags.wait)
		defer cancel()
	}
	err := wait(limited)
	switch {
	case err != nil && ctx.Err() == nil && limited.Err() != nil:
		// The wait also times out if the cluster is unreachable.
		if err := a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
			_, err := c.Barrier(name).Info(ctx)
			return err
		}); err != nil && !errors.Is(err, conclave.ErrPermissionDenied) {
			return err
		}
		return cli.Exit(int(flags.busy), fmt.Sprintf("not all parties %s barrier %q within %s; see conclave barrier show, or set a longer --wait", done, name, output.FormatDuration(flags.wait)))
	case errors.Is(err, conclave.ErrWaitCanceled), errors.Is(err, conclave.ErrLost):
		return cli.Exit(cli.ExitLost, output.OneLine(cli.Message(err)))
	}
	return err
}

func newBarrierWaitCommand(a *cli.App) *cobra.Command {
	cmd := counter.WaitCommand(a, func(name string, _ int64, bound time.Duration) string {
		return fmt.Sprintf("gate %q is still closed after %s; open it with conclave barrier open", name, output.FormatDuration(bound))
	})
	atGate := cmd.RunE
	cmd.Use, cmd.Short, cmd.Args = "wait NAME [--wait TIME]", "Wait until a gate is open", cli.Args("NAME")
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return atGate(cmd, append(args, "1")) }
	return cmd
}

func newBarrierBreakCommand(a *cli.App) *cobra.Command {
	var reason, actor string
	cmd := &cobra.Command{
		Use: "break NAME --reason TEXT", Short: "Abort a barrier for all its parties",
		Args: cli.Args("NAME"), ValidArgsFunction: a.Complete(barriers.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if reason == "" {
				return cli.UsageErrorf("--reason is missing: set a reason to show to the parties")
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				told, err := c.Barrier(args[0]).Break(ctx, reason, cli.Actor(actor))
				if err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": args[0], "parties": told}, fmt.Sprintf("broke barrier %s for %d", args[0], told),
					[]string{"NAME", "PARTIES"}, args[0], fmt.Sprint(told))
			})
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason for this action (required)")
	cmd.Flags().StringVar(&actor, "actor", "", "name to record for this action (default: USER@HOST)")
	return cmd
}

var barriers = cli.Resource[*conclave.BarrierInfo, barrierJSON]{
	List: (*conclave.Client).Barriers, Name: func(b *conclave.BarrierInfo) string { return b.Name },
	View: barrierView, Header: []string{"NAME", "ROUNDS", "INSIDE", "LEAVING"}, Row: barrierRow, Plain: Print,
}

func barrierRow(b *conclave.BarrierInfo) []string {
	inside, leaving := 0, 0
	for _, r := range b.Rounds {
		inside, leaving = inside+r.Inside, leaving+r.Leaving
	}
	return []string{b.Name, fmt.Sprint(len(b.Rounds)), fmt.Sprint(inside), fmt.Sprint(leaving)}
}

// Print writes the state of a barrier in the simple format.
func Print(w io.Writer, b *conclave.BarrierInfo) {
	fmt.Fprintf(w, "barrier: %s\n", b.Name)
	if len(b.Rounds) == 0 {
		fmt.Fprintf(w, "no parties; to list the waiters at a gate: conclave counter show %s\n", output.ShellQuote(b.Name))
	}
	for _, r := range b.Rounds {
		if r.Begun {
			fmt.Fprintf(w, "round %d, with %d parties: %d inside, %d wait to leave\n", r.Number, r.Parties, r.Inside, r.Leaving)
		} else {
			fmt.Fprintf(w, "round %d: %d of %d have entered\n", r.Number, r.Inside, r.Parties)
		}
		for _, p := range r.Who {
			state := "waits to enter"
			if p.Leaving {
				state = "has left"
			} else if r.Begun {
				state = "is inside"
			}
			fmt.Fprintf(w, "  %s %s since %s\n", p.Card, state, output.FormatTime(p.Card.Since))
		}
		if len(r.Missing) > 0 {
			fmt.Fprintf(w, "  lost, and waited for: %s\n", output.Printable(strings.Join(r.Missing, ", ")))
		}
	}
}

type barrierJSON struct {
	Name   string      `json:"name"`
	Rounds []roundJSON `json:"rounds"`
}

type roundJSON struct {
	Round   conclave.Token `json:"round"`
	Parties int            `json:"parties"`
	Begun   bool           `json:"begun"`
	Inside  int            `json:"inside"`
	Leaving int            `json:"leaving"`
	Missing []string       `json:"missing,omitempty"`
	Who     []partyJSON    `json:"who,omitempty"`
}

type partyJSON struct {
	Card    *output.Card `json:"card"`
	Leaving bool         `json:"leaving,omitempty"`
}

func barrierView(b *conclave.BarrierInfo) barrierJSON {
	view := barrierJSON{Name: b.Name, Rounds: []roundJSON{}}
	for _, r := range b.Rounds {
		round := roundJSON{Round: r.Number, Parties: r.Parties, Begun: r.Begun, Inside: r.Inside, Leaving: r.Leaving, Missing: r.Missing}
		for _, p := range r.Who {
			round.Who = append(round.Who, partyJSON{Card: output.NewCard(&p.Card), Leaving: p.Leaving})
		}
		view.Rounds = append(view.Rounds, round)
	}
	return view
}

func openGate(c *conclave.Client, ctx context.Context, name string) error {
	return c.Gate(name).Open(ctx)
}

func closeGate(c *conclave.Client, ctx context.Context, name string) error {
	return c.Gate(name).Close(ctx)
}

func getBarrier(c *conclave.Client, ctx context.Context, name string) (*conclave.BarrierInfo, error) {
	return c.Barrier(name).Info(ctx)
}
