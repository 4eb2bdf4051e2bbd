package partition

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	conclave "github.com/conclavehq/conclave/sdk"
)

const partitionsHelp = `Divide numbered partitions, such as those of a topic or a key space, among the programs that
are there.`

const partitionsExample = `  conclave partitions join crawl --of 64 -- ./crawl   # with CONCLAVE_PARTITIONS=0-15,40
  conclave partitions show crawl                      # who has which
  conclave partitions break crawl 4711 --reason "hangs, see ticket 1234"`

const partitionsJoinHelp = `Join a group and run the command with a share of its partitions, which are numbered from 0. All
members must give the same --of. A program that joins gets its share about a second later.

The command gets

  CONCLAVE_GROUP              the name of the group
  CONCLAVE_PARTITIONS         its partitions, such as 0-15,40
  CONCLAVE_PARTITION_TOKENS   the same with their fencing tokens, such as 0-15:17,40:23

and CONCLAVE_ENDPOINTS and CONCLAVE_NAMESPACE as set for this command, so it can write with
"conclave put --guard partition:$CONCLAVE_GROUP:40:23".

When the partitions change, the command gets SIGTERM and is started again with the new ones.
Others get what it had only after it and the processes that it started have ended, for which they
have a fifth of the TTL, at most 5 s. While there are no partitions for it, it does not run.

If the command ends by itself, its partitions go to the others, and the exit code is the command's.
If the membership is lost, the exit code is 4. That, signals, the terminal and a killed conclave are
as with "conclave lock".

Without a command, it prints the partitions at each change, until interrupted.`

// Commands returns the partitions command.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newPartitionsCommand(a)}
}

func newPartitionsCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("partitions", "Divide partitions among programs", partitionsHelp,
		newPartitionsJoinCommand(a),
		groups.ShowCommand(a, "show NAME", "Show the members of a group and their partitions", getGroup),
		groups.ListCommand(a, "List the groups that have members"),
		newPartitionsBreakCommand(a))
	group.Example = partitionsExample
	return group
}

func newPartitionsJoinCommand(a *cli.App) *cobra.Command {
	var (
		session    runner.SessionFlags
		of, weight int
	)
	cmd := &cobra.Command{
		Use: "join NAME --of N [--weight N] [-- COMMAND...]", Short: "Run a command with a share of the partitions", Long: partitionsJoinHelp,
		Args: cli.ArgsWithCommand("NAME"), ValidArgsFunction: a.Complete(groups.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			own, command := cli.SplitCommand(cmd, args)
			if of < 1 || of > 4096 {
				return cli.UsageErrorf("--of %d: must be how many partitions there are, 1 to 4096", of)
			}
			if weight < 1 || weight > 1000 {
				return cli.UsageErrorf("--weight %d: must be 1 to 1000", weight)
			}
			return joinGroup(cmd.Context(), a, own[0], command, session, of, weight)
		},
	}
	session.Define(cmd)
	cmd.Flags().IntVar(&of, "of", 0, "how many partitions there are (required)")
	cmd.Flags().IntVar(&weight, "weight", 1, "get so many times as much as a member of weight 1")
	return cmd
}

func joinGroup(ctx context.Context, a *cli.App, name string, command []string, flags runner.SessionFlags, of, weight int) error {
	var toEnd time.Duration
	if command != nil {
		toEnd = flags.ReserveGrace(flags.TTL(), 0)
		if err := runner.CheckCommand(command); err != nil { // before the others have to make room for it
			return err
		}
	}
	s, err := flags.Open(ctx, a)
	if err != nil {
		return err
	}
	defer runner.CloseSession(ctx, a, s)

	// A command gets the signals itself. While none runs, the first one ends the membership.
	member, leave := context.WithCancel(context.WithoutCancel(ctx))
	defer leave()
	idle := context.AfterFunc(ctx, leave)
	err = s.Partitions(name, of, conclave.Weight(weight)).Do(member, func(held context.Context, mine conclave.Partitions) error {
		if command == nil {
			defer func() { <-held.Done() }()
			return a.PrintOne(map[string]any{"name": name, "partitions": mine.String(), "tokens": tokensOf(mine)}, mine.String(),
				[]string{"NAME", "PARTITIONS"}, name, mine.String())
		}
		if !idle() {
			return nil
		}
		child := runner.Command{Args: command, Stdin: a.Stdin(), Grace: toEnd, Env: append(a.Environment(),
			"CONCLAVE_GROUP="+name, "CONCLAVE_PARTITIONS="+mine.String(), "CONCLAVE_PARTITION_TOKENS="+tokensOf(mine))}
		code, err := child.Run(held, a)
		if child.Interrupted(ctx) {
			leave()
		}
		idle = context.AfterFunc(ctx, leave)
		if err == nil && code != cli.ExitOK {
			err = cli.Exit(code, "")
		}
		return err
	})
	switch {
	case errors.Is(err, conclave.ErrLost):
		return cli.Lost(fmt.Sprintf("the membership of %q was lost", name), err)
	case errors.Is(err, context.Canceled):
		return nil // there was nothing to do
	}
	return err
}

// tokensOf returns partitions as ranges with their tokens, such as 0-15:17,40:23.
func tokensOf(all conclave.Partitions) string {
	var ranges []string
	for first := 0; first < len(all); {
		next := first + 1
		for next < len(all) && all[next].Token == all[first].Token && all[next].Number == all[next-1].Number+1 {
			next++
		}
		ranges = append(ranges, fmt.Sprintf("%s:%s", all[first:next], all[first].Token))
		first = next
	}
	return strings.Join(ranges, ",")
}

func newPartitionsBreakCommand(a *cli.App) *cobra.Command {
	var reason, actor string
	cmd := &cobra.Command{
		Use: "break NAME SESSION --reason WHY", Short: "Take a member out of a group",
		Long: `Take a member out of a group, by the session that "conclave partitions show" prints. Its command
is ended with exit code 4, and others get its partitions at once.`,
		Args: cli.Args("NAME", "SESSION"), ValidArgsFunction: a.Complete(groups.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if reason == "" {
				return cli.UsageErrorf("--reason is missing: it tells the member why")
			}
			session, err := cli.ParseNumber("SESSION", args[1])
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if err := c.Group(args[0]).Break(ctx, conclave.LeaseID(session), reason, cli.Actor(actor)); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": args[0], "lease_id": conclave.LeaseID(session)}, "OK", []string{"NAME", "SESSION"}, args...)
			})
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why (required)")
	cmd.Flags().StringVar(&actor, "actor", "", "who does this (default: USER@HOST)")
	return cmd
}

var groups = cli.Resource[*conclave.GroupInfo, groupJSON]{
	List: (*conclave.Client).Groups, Name: func(g *conclave.GroupInfo) string { return g.Name },
	View: groupView, Header: []string{"NAME", "PARTITIONS", "MEMBERS"},
	Row:   func(g *conclave.GroupInfo) []string { return []string{g.Name, fmt.Sprint(g.Of), fmt.Sprint(g.Size)} },
	Rows:  groupRows,
	Plain: printGroup,
}

// groupRows returns a group and what each member has.
func groupRows(g *conclave.GroupInfo) [][]string {
	rows := [][]string{{g.Name, fmt.Sprint(g.Of), fmt.Sprint(g.Size)}}
	for _, m := range g.Members {
		rows = append(rows, []string{g.Name, append(m.Partitions, m.Surplus...).String(), m.Card.String()})
	}
	return rows
}

func printGroup(w io.Writer, g *conclave.GroupInfo) {
	fmt.Fprintf(w, "group:      %s\npartitions: %d\nmembers:    %d\n", g.Name, g.Of, g.Size)
	for _, m := range g.Members {
		fmt.Fprintf(w, "  %s since %s, session %d, weight %d: ", m.Card, output.FormatTime(m.Card.Since), m.Lease, m.Weight)
		switch {
		case len(m.Surplus) > 0:
			fmt.Fprintf(w, "%s, and %s until it has let go, as asked at %s\n", m.Partitions, m.Surplus, output.FormatTime(m.Asked))
		case len(m.Partitions) == 0:
			fmt.Fprintln(w, "none")
		default:
			fmt.Fprintln(w, m.Partitions)
		}
	}
}

type groupJSON struct {
	Name    string            `json:"name"`
	Of      int               `json:"of"`
	Size    int               `json:"size"`
	Members []groupMemberJSON `json:"members,omitempty"`
}

type groupMemberJSON struct {
	LeaseID    conclave.LeaseID `json:"lease_id"`
	Card       *output.Card     `json:"card"`
	Weight     int              `json:"weight"`
	Quota      int              `json:"quota"`
	Partitions string           `json:"partitions"`
	Tokens     string           `json:"tokens"`
	Surplus    string           `json:"surplus,omitempty"`
	Asked      time.Time        `json:"asked,omitzero"`
}

func groupView(g *conclave.GroupInfo) groupJSON {
	view := groupJSON{Name: g.Name, Of: g.Of, Size: g.Size}
	for _, m := range g.Members {
		view.Members = append(view.Members, groupMemberJSON{
			m.Lease, output.NewCard(&m.Card), m.Weight, m.Quota, m.Partitions.String(), tokensOf(m.Partitions), m.Surplus.String(), m.Asked,
		})
	}
	return view
}

func getGroup(c *conclave.Client, ctx context.Context, name string) (*conclave.GroupInfo, error) {
	return c.Group(name).Info(ctx)
}
