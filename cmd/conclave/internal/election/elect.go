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

const electHelp = `Stand for election and wait to lead. Observers see VALUE, such as an address.

With a command, it leads while the command runs; the exit code is the command's.
The command gets

  CONCLAVE_ELECTION   the name of the election
  CONCLAVE_TERM       the number of the term, greater than all before it

and CONCLAVE_ENDPOINTS and CONCLAVE_NAMESPACE as set for this command, so it can
write with "conclave put --guard election:$CONCLAVE_ELECTION:$CONCLAVE_TERM".

If the leadership is lost, the command is ended before somebody else can lead; if it
is handed over, the command gets SIGTERM, 5 s later SIGKILL. The exit code is 4. That,
signals, the terminal and a killed conclave are as with "conclave lock".

Without a command, it prints the term and leads until interrupted.`

const electExample = `  conclave elect scheduler 10.0.0.7:80 -- ./scheduler
  conclave elect scheduler 10.0.0.8:80 --priority 10 -- ./scheduler
  conclave elect maintenance "$(hostname)"       # lead by hand`

func newElectCommand(a *cli.App) *cobra.Command {
	var (
		session  runner.SessionFlags
		wait     runner.WaitFlags
		priority int
	)
	cmd := &cobra.Command{
		Use:               "elect NAME VALUE [-- COMMAND...]",
		Short:             "Lead an election, with or without a command",
		Long:              electHelp,
		Example:           electExample,
		Args:              cli.ArgsWithCommand("NAME", "VALUE"),
		ValidArgsFunction: a.Complete(elections.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			own, command := cli.SplitCommand(cmd, args)
			if err := cmp.Or(wait.Parse(cmd), wait.CheckMax(), cli.CheckPriority(priority)); err != nil {
				return err
			}
			return elect(cmd.Context(), a, own[0], own[1], command, session, wait, priority)
		},
	}
	session.Define(cmd)
	wait.Define(cmd)
	cmd.Flags().IntVar(&priority, "priority", 0, "the highest leads first; -1000 to 1000")
	return cmd
}

func elect(ctx context.Context, a *cli.App, name, value string, command []string, flags runner.SessionFlags, wait runner.WaitFlags, priority int) error {
	var toEnd time.Duration
	if command != nil {
		toEnd = flags.ReserveGrace(flags.TTL(), 0)
	}
	s, err := flags.Open(ctx, a)
	if err != nil {
		return err
	}
	defer runner.CloseSession(ctx, a, s)

	options := []conclave.CampaignOption{conclave.WithPriority(priority)}
	if wait.IsSet() {
		// A campaign always waits, so the shortest wait stands for none.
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
		Grace:       toEnd,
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
