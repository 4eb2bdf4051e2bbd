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

const partitionsHelp = `Distribute numbered partitions, such as those of a topic or a key space, among the
members of a group, and rebalance them when members join or leave.`

const partitionsExample = `  conclave partitions join crawl --of 64 -- ./crawl   # with CONCLAVE_PARTITIONS=0-15,40
  conclave partitions show crawl                      # show the assignment
  conclave partitions break crawl 4711 --reason "hangs, see ticket 1234"`

const partitionsJoinHelp = `Join a group and run a command with a share of its partitions, which are numbered from 0.
All members must use the same --of. A new member gets its share after about a second.

The command receives
  CONCLAVE_GROUP              the name of the group
  CONCLAVE_PARTITIONS         its partitions, such as 0-15,40
  CONCLAVE_PARTITION_TOKENS   its partitions with their fencing tokens, such as 0-15:17,40:23
as well as the connection settings, so it can fence its writes with
"conclave put --guard partition:$CONCLAVE_GROUP:40:23".

On a rebalance, the command receives SIGTERM and is restarted with its new partitions.
The old ones are reassigned only after its process tree has exited, however long that
takes. The command does not run while it has no partitions.

If the command exits by itself, its partitions are reassigned and the exit code is the
command's. If the membership is lost, the exit code is 4. See "conclave lock --help" for
signals and termination.

Without a command, this prints the partitions after every change, until interrupted.`

// Commands returns the partitions command.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newPartitionsCommand(a)}
}

func newPartitionsCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("partitions", "Distribute partitions among processes", partitionsHelp,
		newPartitionsJoinCommand(a),
		groups.ShowCommand(a, "show NAME", "Show the members of a group and their partitions", getGroup),
		newObserveCommand(a),
		newLocateCommand(a),
		groups.ListCommand(a, "List groups that have members"),
		newPartitionsBreakCommand(a))
	group.Example = partitionsExample
	return group
}

func newPartitionsJoinCommand(a *cli.App) *cobra.Command {
	var (
		session    runner.SessionFlags
		of, weight int
		value      string
	)
	cmd := &cobra.Command{
		Use: "join NAME --of N [--weight N] [-- COMMAND...]", Short: "Run a command with a share of the partitions", Long: partitionsJoinHelp,
		Args: cli.ArgsWithCommand("NAME"), ValidArgsFunction: a.Complete(groups.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			own, command := cli.SplitCommand(cmd, args)
			if err := checkCount(of); err != nil {
				return err
			}
			if weight < 1 || weight > 1000 {
				return cli.UsageErrorf("--weight %d: must be 1 to 1000", weight)
			}
			return joinGroup(cmd.Context(), a, own[0], command, session, of, conclave.Weight(weight), conclave.MemberValue(value))
		},
	}
	session.Define(cmd)
	defineCount(cmd, &of)
	cmd.Flags().StringVar(&value, "value", "", "what observers see, such as an address")
	cmd.Flags().IntVar(&weight, "weight", 1, "relative share of the partitions")
	return cmd
}

func joinGroup(ctx context.Context, a *cli.App, name string, command []string, flags runner.SessionFlags, of int, opts ...conclave.GroupOption) error {
	var grace runner.Grace
	if command != nil {
		grace = flags.ReserveGrace(flags.TTL(), flags.TTL())
		if err := runner.CheckCommand(command); err != nil { // fail before causing a rebalance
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
	child := &runner.Command{}
	membership := fmt.Sprintf("the membership of %q", name)
	group := s.Partitions(name, of, opts...)
	var lost error // while the command was running
	err = group.Do(member, func(held context.Context, mine conclave.Partitions) error {
		if command == nil {
			defer func() { <-held.Done() }()
			return a.PrintOne(map[string]any{"name": name, "partitions": mine.String(), "tokens": tokensOf(mine)}, mine.String(),
				[]string{"NAME", "PARTITIONS"}, name, mine.String())
		}
		if !idle() {
			return nil
		}
		tenure := newTenure(held, s, group)
		defer tenure.end(nil)
		child = &runner.Command{Args: command, Grant: membership, Yield: tenure.rebalance, Stdin: a.Stdin(), Grace: grace.In(s), Env: append(a.Environment(),
			"CONCLAVE_GROUP="+name, "CONCLAVE_PARTITIONS="+mine.String(), "CONCLAVE_PARTITION_TOKENS="+tokensOf(mine))}
		code, err := child.Run(tenure, a)
		if lost = context.Cause(tenure); child.Interrupted(ctx) || lost != nil {
			leave()
		}
		idle = context.AfterFunc(ctx, leave)
		if err == nil && code != cli.ExitOK {
			err = cli.Exit(code, "")
		}
		return err
	})
	switch {
	case lost != nil:
		return child.Lost(membership, lost)
	case errors.Is(err, conclave.ErrLost) && command == nil:
		return cli.Lost(membership+" was lost", err)
	case errors.Is(err, conclave.ErrLost), child.Abandoned():
		return child.Lost(membership, err)
	case errors.Is(err, context.Canceled):
		return nil // there was nothing to do
	case err == nil && s.Context().Err() != nil: // the SDK gives the session up if it cannot leave
		a.Logf("cannot leave %q: %s; its partitions will be released within %s", name,
			output.OneLine(cli.Message(context.Cause(s.Context()))), output.FormatDuration(s.TTL()))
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
	var now bool
	cmd := &cobra.Command{
		Use: "break NAME SESSION --reason TEXT", Short: "Evict a member from a group",
		Long: `Evict a member from a group. "conclave partitions show" prints its SESSION. The member's
command is terminated with exit code 4, and its guards fail. Its partitions are reassigned
when it has stopped, or after one TTL.`,
		Args: cli.Args("NAME", "SESSION"), ValidArgsFunction: a.Complete(groups.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if reason == "" {
				return cli.UsageErrorf("--reason is missing: set a reason to show to the member")
			}
			session, err := cli.ParseNumber("SESSION", args[1])
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				evict := c.Group(args[0]).Break
				if now {
					evict = c.Group(args[0]).BreakNow
				}
				if err := evict(ctx, conclave.LeaseID(session), reason, cli.Actor(actor)); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": args[0], "lease_id": conclave.LeaseID(session)}, "OK", []string{"NAME", "SESSION"}, args...)
			})
		},
	}
	cmd.Flags().BoolVar(&now, "now", false, "do not wait for the member, who may then run beside the next owners")
	cmd.Flags().StringVar(&reason, "reason", "", "reason for this action (required)")
	cmd.Flags().StringVar(&actor, "actor", "", "name to record for this action (default: USER@HOST)")
	return cmd
}

var groups = cli.Resource[*conclave.GroupInfo, groupJSON]{
	List: (*conclave.Client).Groups, Name: func(g *conclave.GroupInfo) string { return g.Name },
	View: groupView, Header: []string{"NAME", "PARTITIONS", "MEMBERS"},
	Row:   func(g *conclave.GroupInfo) []string { return []string{g.Name, fmt.Sprint(g.Of), fmt.Sprint(g.Size)} },
	Rows:  groupRows,
	Plain: printGroup,
}

// groupRows returns the rows of a group and of each member's partitions.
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
	Value      string           `json:"value,omitempty"`
}

func groupView(g *conclave.GroupInfo) groupJSON {
	view := groupJSON{Name: g.Name, Of: g.Of, Size: g.Size}
	for _, m := range g.Members {
		view.Members = append(view.Members, groupMemberJSON{
			m.Lease, output.NewCard(&m.Card), m.Weight, m.Quota, m.Partitions.String(), tokensOf(m.Partitions), m.Surplus.String(), m.Asked, string(m.Value),
		})
	}
	return view
}

func getGroup(c *conclave.Client, ctx context.Context, name string) (*conclave.GroupInfo, error) {
	return c.Group(name).Info(ctx)
}
