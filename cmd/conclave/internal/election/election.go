package election

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const electionHelp = `Inspect leaders and candidates, or force a handover.

To campaign in an election, use "conclave elect".`

const electionExample = `  conclave election list
  conclave election show scheduler
  conclave election observe scheduler
  conclave election resign scheduler --to worker-8 --reason "draining host 7"`

// Commands returns the elect and election commands.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newElectCommand(a), newElectionCommand(a)}
}

func newElectionCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("election", "Inspect elections or force a handover", electionHelp,
		elections.ListCommand(a, "List elections that have a leader or candidates"),
		elections.ShowCommand(a, "show NAME", "Show the leader and the candidates", getElection),
		newElectionObserveCommand(a), newElectionExtendCommand(a), newElectionResignCommand(a))
	group.Example = electionExample
	return group
}

func newElectionObserveCommand(a *cli.App) *cobra.Command {
	var count int
	cmd := &cobra.Command{
		Use:   "observe NAME",
		Short: "Watch the leader of an election",
		Long: `Print the current leader and then every change of leader or value, until interrupted.
Each line has the term and the value, or "nobody" if there is no leader.`,
		Args:              cli.Args("NAME"),
		ValidArgsFunction: a.Complete(elections.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if a.Format() == output.Table {
				return cli.UsageErrorf("--write-out table: this command supports only simple and json")
			}
			return observe(cmd.Context(), a, args[0], count)
		},
	}
	cmd.Flags().IntVar(&count, "count", 0, "exit after this many lines; 0 for no limit")
	return cmd
}

func observe(ctx context.Context, a *cli.App, name string, count int) error {
	c, err := a.DialProbed(ctx, fmt.Sprintf("observe election %q", name), func(ctx context.Context, c *conclave.Client) error {
		for _, err := range c.Elections(ctx, name) {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	seen := 0
	for leader, err := range c.Election(name).Observe(ctx) {
		switch {
		case err != nil && ctx.Err() != nil:
			return cli.StreamInterrupted(count)
		case err != nil:
			return err
		case a.Format() == output.JSON:
			err = output.WriteJSON(a.Stdout(), map[string]any{"name": name, "leader": leaderView(&leader)})
		case leader.Term == 0:
			_, err = fmt.Fprintln(a.Stdout(), "nobody")
		default:
			_, err = fmt.Fprintf(a.Stdout(), "%d %s\n", leader.Term, leader.Value)
		}
		if err != nil {
			return err
		}
		if seen++; seen == count {
			return nil
		}
	}
	return nil
}

func newElectionResignCommand(a *cli.App) *cobra.Command {
	var to, reason, actor string
	var term, session int64
	var now bool
	cmd := &cobra.Command{
		Use:   "resign NAME --reason TEXT [--to IDENTITY] [--term TERM]",
		Short: "Force the leader to resign",
		Long: `Force the current leader to resign. The next leader is the first candidate in the wait
queue, or the candidate in --to or --to-session. The old leader's command is terminated,
its guards fail, and the reason is recorded. The next term begins when that leader has
stopped, or after one TTL.`,
		Args:              cli.Args("NAME"),
		ValidArgsFunction: a.Complete(elections.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if reason == "" {
				return cli.UsageErrorf("--reason is missing: set a reason to record and show to the leader")
			}
			if cmd.Flags().Changed("term") && term < 1 {
				return cli.UsageErrorf("--term %d: must be 1 or more", term)
			}
			if cmd.Flags().Changed("to") && to == "" || cmd.Flags().Changed("to-session") && session < 1 {
				return cli.UsageErrorf("--to and --to-session must name a candidate that conclave election show prints")
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				next, err := c.Election(args[0]).HandOverWith(ctx, conclave.HandOverOptions{
					Term: conclave.Token(term), To: to, ToLease: conclave.LeaseID(session), Reason: reason, Actor: cli.Actor(actor), Now: now,
				})
				if err != nil {
					return err
				}
				text := "the term has ended; the next candidate leads once the old leader has stopped"
				if next != 0 {
					text = fmt.Sprintf("the term has ended; term %d begins", next)
				} else if now {
					text = "the term has ended; there are no other candidates"
				}
				return a.PrintOne(map[string]any{"name": args[0], "next_term": next}, text,
					[]string{"NAME", "NEXT TERM"}, args[0], next.String())
			})
		},
	}
	cmd.Flags().Int64Var(&term, "term", 0, "end only this term (default: any)")
	cmd.Flags().BoolVar(&now, "now", false, "do not wait for the leader, who may then run beside the next one")
	cmd.Flags().Int64Var(&session, "to-session", 0, "session of the next leader, for candidates with equal identities")
	cmd.Flags().StringVar(&to, "to", "", "identity of the next leader (default: the first candidate)")
	cmd.Flags().StringVar(&reason, "reason", "", "reason for this action (required)")
	cmd.Flags().StringVar(&actor, "actor", "", "name to record for this action (default: USER@HOST)")
	return cmd
}

var elections = cli.Resource[*conclave.ElectionInfo, electionJSON]{
	List: (*conclave.Client).Elections, Name: func(e *conclave.ElectionInfo) string { return e.Name },
	View: electionView, Header: []string{"NAME", "LEADER", "TERM", "VALUE", "SINCE", "EXPIRES", "WAITING"}, Row: electionRow, Plain: printElection,
}

func getElection(c *conclave.Client, ctx context.Context, name string) (*conclave.ElectionInfo, error) {
	return c.Election(name).Info(ctx)
}

func electionRow(e *conclave.ElectionInfo) []string {
	row := []string{e.Name, "", "", "", "", "", fmt.Sprint(e.Waiting)}
	if l := e.Leader; l != nil {
		row[1], row[2], row[3] = l.Card.String(), l.Term.String(), string(l.Value)
		row[4], row[5] = output.FormatTime(l.Card.Since), output.FormatDuration(l.ExpiresIn)
	}
	return row
}

func printElection(w io.Writer, e *conclave.ElectionInfo) {
	fmt.Fprintf(w, "election: %s\n", e.Name)
	if l := e.Leader; l != nil {
		fmt.Fprintf(w, "leader:   %s\nvalue:    %s\nterm:     %d\nsession:  %d\nsince:    %s\nexpires:  in %s unless renewed\n",
			l.Card, output.Printable(string(l.Value)), l.Term, l.Lease, output.FormatTime(l.Card.Since), output.FormatDuration(l.ExpiresIn))
		if l.TimeLimit > 0 {
			fmt.Fprintf(w, "ends:     %s\n", output.FormatTimeLimit(l.TimeLimit, l.TimeLeft))
		}
	} else {
		fmt.Fprintln(w, "leader:   nobody")
	}
	fmt.Fprintf(w, "waiting:  %d\n", e.Waiting)
	for _, c := range e.Candidates {
		fmt.Fprintf(w, "  %d. %s, priority %d, value %s, session %d\n", c.Position, c.Card, c.Priority, output.Printable(string(c.Value)), c.Lease)
	}
	if e.HandOverTimedOut {
		fmt.Fprintf(w, "handed over: by its time limit: %s\n", e.HandOverReason)
	} else if e.HandOverReason != "" {
		fmt.Fprintf(w, "handed over: by %s: %s\n", e.HandOverActor, e.HandOverReason)
		if e.HandOverUser != "" {
			fmt.Fprintf(w, "by user:  %s\n", e.HandOverUser)
		}
	}
}
