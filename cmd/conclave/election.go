package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	conclave "github.com/conclavehq/conclave/sdk"
)

const electionHelp = `Show who leads and who stands in elections, or end a term.

To stand for election, use "conclave elect".`

const electionExample = `  conclave election list
  conclave election show scheduler
  conclave election observe scheduler
  conclave election resign scheduler --to worker-8 --reason "draining host 7"`

func newElectionCommand(a *app) *cobra.Command {
	group := newGroup("election", "Show elections, or end a term", electionHelp,
		elections.listCommand(a, "List the elections that have a leader or candidates"),
		elections.showCommand(a, "show NAME", "Show the leader and the candidates", getElection),
		newElectionObserveCommand(a), newElectionResignCommand(a))
	group.Example = electionExample
	return group
}

func newElectionObserveCommand(a *app) *cobra.Command {
	var count int
	cmd := &cobra.Command{
		Use:   "observe NAME",
		Short: "Print the leader, now and at each change",
		Long: `Print the current leader, then each change of leader or value, until interrupted.
Each line has the term and the value, or "nobody" if there is no leader.`,
		Args:              takes("NAME"),
		ValidArgsFunction: a.complete(electionNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if a.format == formatTable {
				return usageErrorf("--write-out table: only simple and json are supported here")
			}
			return a.observe(cmd.Context(), args[0], count)
		},
	}
	cmd.Flags().IntVar(&count, "count", 0, "exit after this many lines; 0 for no limit")
	return cmd
}

func (a *app) observe(ctx context.Context, name string, count int) error {
	err := a.answered(ctx, fmt.Sprintf("observe election %q", name), func(ctx context.Context, c *conclave.Client) error {
		for _, err := range c.Elections(ctx, name) {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	c, err := a.dial(ctx)
	if err != nil {
		return err
	}
	seen := 0
	for leader, err := range c.Election(name).Observe(ctx) {
		switch {
		case err != nil && ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		case a.format == formatJSON:
			err = printJSON(a.out, map[string]any{"name": name, "leader": leaderView(&leader)})
		case leader.Term == 0:
			_, err = fmt.Fprintln(a.out, "nobody")
		default:
			_, err = fmt.Fprintf(a.out, "%d %s\n", leader.Term, leader.Value)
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

func newElectionResignCommand(a *app) *cobra.Command {
	var to, reason, actor string
	cmd := &cobra.Command{
		Use:   "resign NAME --reason WHY [--to IDENTITY]",
		Short: "End the current term, so that another candidate leads",
		Long: `End the current term, whoever leads. The first candidate in line leads next, or the
one with the identity in --to. The old leader's command is ended, and the reason
stays on record.`,
		Args:              takes("NAME"),
		ValidArgsFunction: a.complete(electionNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if reason == "" {
				return usageErrorf("--reason is missing: it tells the leader why, and stays on record")
			}
			return a.call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				next, err := c.Election(args[0]).HandOver(ctx, to, reason, orUser(actor))
				if err != nil {
					return err
				}
				text := "the term has ended; nobody else stands"
				if next != 0 {
					text = fmt.Sprintf("the term has ended; term %d begins", next)
				}
				return a.printOne(map[string]any{"name": args[0], "next_term": next}, text,
					[]string{"NAME", "NEXT TERM"}, args[0], next.String())
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "identity of the next leader (default: the first in line)")
	cmd.Flags().StringVar(&reason, "reason", "", "why (required)")
	cmd.Flags().StringVar(&actor, "actor", "", "who does this (default: USER@HOST)")
	return cmd
}

var elections = kind[*conclave.ElectionInfo, electionJSON]{
	list: (*conclave.Client).Elections, name: func(e *conclave.ElectionInfo) string { return e.Name },
	view: electionView, head: []string{"NAME", "LEADER", "TERM", "VALUE", "SINCE", "EXPIRES", "WAITING"}, row: electionRow, plain: printElection,
}

func getElection(c *conclave.Client, ctx context.Context, name string) (*conclave.ElectionInfo, error) {
	return c.Election(name).Info(ctx)
}

func electionRow(e *conclave.ElectionInfo) []string {
	row := []string{e.Name, "", "", "", "", "", fmt.Sprint(e.Waiting)}
	if l := e.Leader; l != nil {
		row[1], row[2], row[3] = l.Card.String(), l.Term.String(), string(l.Value)
		row[4], row[5] = clock(l.Card.Since), short(l.ExpiresIn)
	}
	return row
}

func printElection(w io.Writer, e *conclave.ElectionInfo) {
	fmt.Fprintf(w, "election: %s\n", e.Name)
	if l := e.Leader; l != nil {
		fmt.Fprintf(w, "leader:   %s\nvalue:    %s\nterm:     %d\nsession:  %d\nsince:    %s\nexpires:  in %s unless renewed\n",
			l.Card, visible(string(l.Value)), l.Term, l.Lease, clock(l.Card.Since), short(l.ExpiresIn))
	} else {
		fmt.Fprintln(w, "leader:   nobody")
	}
	fmt.Fprintf(w, "waiting:  %d\n", e.Waiting)
	for _, c := range e.Candidates {
		fmt.Fprintf(w, "  %d. %s, priority %d, value %s\n", c.Position, c.Card, c.Priority, visible(string(c.Value)))
	}
	if e.HandOverReason != "" {
		fmt.Fprintf(w, "handed over: by %s: %s\n", e.HandOverActor, e.HandOverReason)
		if e.HandOverUser != "" {
			fmt.Fprintf(w, "by user:  %s\n", e.HandOverUser)
		}
	}
}
