package election

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	conclave "github.com/conclavehq/conclave/sdk"
)

const electHelp = `Campaign in an election and wait to become the leader. VALUE, such as an address, is
published to observers.

With a command, the leadership is held while the command runs, and the exit code is the
command's. The command receives
  CONCLAVE_ELECTION   the name of the election
  CONCLAVE_TERM       the term, a fencing token that increases with every leader
as well as the connection settings, so it can fence its writes with
"conclave put --guard election:$CONCLAVE_ELECTION:$CONCLAVE_TERM".

If the session expires, --time-limit passes or an administrator ends the term, the command
is terminated before another candidate can lead, and the exit code is 4.
See "conclave lock --help" for signals and termination.

Without a command, this prints the term and leads until interrupted.`

const electExample = `  conclave elect scheduler 10.0.0.7:80 -- ./scheduler
  conclave elect scheduler 10.0.0.8:80 --priority 10 -- ./scheduler
  conclave elect maintenance "$(hostname)"       # lead until interrupted`

func newElectCommand(a *cli.App) *cobra.Command {
	var (
		session  runner.SessionFlags
		wait     runner.WaitFlags
		limit    runner.TimeLimitFlag
		priority int
	)
	cmd := &cobra.Command{
		Use:               "elect NAME VALUE [-- COMMAND...]",
		Short:             "Become the leader of an election, optionally running a command",
		Long:              electHelp,
		Example:           electExample,
		Args:              cli.ArgsWithCommand("NAME", "VALUE"),
		ValidArgsFunction: a.Complete(elections.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			own, command := cli.SplitCommand(cmd, args)
			if err := cmp.Or(wait.Parse(cmd), wait.CheckMax(), limit.Check(), cli.CheckPriority(priority)); err != nil {
				return err
			}
			return elect(cmd.Context(), a, own[0], own[1], command, session, wait, conclave.WithPriority(priority), limit.Option())
		},
	}
	session.Define(cmd)
	wait.Define(cmd)
	limit.Define(cmd, "election")
	cmd.Flags().IntVar(&priority, "priority", 0, "higher priorities are elected first; -1000 to 1000")
	return cmd
}

func elect(ctx context.Context, a *cli.App, name, value string, command []string, flags runner.SessionFlags, wait runner.WaitFlags, options ...conclave.CampaignOption) error {
	var grace runner.Grace
	if command != nil {
		grace = flags.ReserveGrace(flags.TTL(), flags.TTL())
	}
	s, err := flags.Open(ctx, a)
	if err != nil {
		return err
	}
	defer runner.CloseSession(ctx, a, s)

	if !wait.IsSet() {
		if err := checkOutsideTerm(ctx, a, name); err != nil {
			return err
		}
	}
	if wait.IsSet() {
		// A campaign always waits, so --wait 0 becomes the shortest possible wait.
		options = append(options, conclave.WithWait(max(wait.Timeout(), time.Millisecond)))
	}
	term, err := s.Election(name).Campaign(ctx, value, options...)
	if errors.Is(err, conclave.ErrHeld) || errors.Is(err, conclave.ErrWaitTimeout) {
		return wait.TimeoutError(fmt.Sprintf("election %q", name), leaderOf(ctx, a, name))
	}
	if err != nil {
		return err
	}
	if command == nil {
		if err := runner.PrintToken(a, "election", name, term.Number(), s.ID()); err != nil {
			return err
		}
	}
	return runner.Hold{
		Session:     s,
		Description: fmt.Sprintf("the leadership of %q", name),
		Context:     term.Context(),
		Release:     func(ctx context.Context) error { return term.Resign(ctx) },
		Env:         []string{"CONCLAVE_ELECTION=" + name, "CONCLAVE_TERM=" + term.Number().String()},
		Command:     command,
		Grace:       grace.In(s),
	}.Keep(ctx, a)
}

// leaderOf returns the leader for an error message, or nil if it is not known.
func leaderOf(ctx context.Context, a *cli.App, name string) (card *conclave.Card) {
	_ = a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		leader, err := c.Election(name).Leader(ctx)
		if err == nil {
			card = &leader.Card
		}
		return err
	})
	return card
}
