package admin

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const memberHelp = `List the nodes of the cluster, and change them. One changes at a time. A change that
would leave no majority is refused.`

const memberExample = `  conclave member list -w table
  conclave member add n4 --peer-urls http://10.0.0.4:7401
  conclave member remove n1
  conclave member replace n2`

// Commands returns the namespace, member, endpoint and move-leader commands.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newNamespaceCommand(a), newMemberCommand(a), newEndpointCommand(a), newMoveLeaderCommand(a)}
}

func newMemberCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("member", "List the nodes, and change them", memberHelp,
		newMemberListCommand(a), newMemberAddCommand(a), newMemberPromoteCommand(a), newMemberRemoveCommand(a),
		newMemberUpdateCommand(a), newMemberReplaceCommand(a))
	group.Example = memberExample
	return group
}

type memberJSON struct {
	Name       string   `json:"name"`
	Status     string   `json:"status"`
	IsLeader   bool     `json:"is_leader"`
	PeerURL    string   `json:"peer_url"`
	ClientURLs []string `json:"client_urls"`
	Version    string   `json:"version"`
	ReplicaID  uint64   `json:"replica_id"`
	Generation uint64   `json:"generation"`
	IsLearner  bool     `json:"is_learner"`
}

func newMemberListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the nodes of the cluster",
		Long: `List the nodes of the cluster, with the leader of --namespace or, without that, of the
system shard. A node that does not answer the others is unreachable.`,
		Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				list := c.Members
				if cmd.Flags().Changed("namespace") { // a variable is for other commands
					list = c.NamespaceMembers
				}
				cluster, members, err := list(ctx)
				if err != nil {
					return err
				}
				views, rows := []memberJSON{}, [][]string{}
				for _, m := range members {
					views = append(views, memberJSON{
						m.Name, m.Status, m.IsLeader, m.PeerURL, append([]string{}, m.ClientURLs...),
						m.Version, m.ReplicaID, m.Generation, m.IsLearner,
					})
					rows = append(rows, []string{
						m.Name, m.Status, fmt.Sprint(m.IsLeader), m.PeerURL, strings.Join(m.ClientURLs, ","),
						m.Version, fmt.Sprint(m.ReplicaID), fmt.Sprint(m.Generation), fmt.Sprint(m.IsLearner),
					})
				}
				// As a string, because it may be too large for an exact JSON number.
				data := map[string]any{"cluster_id": strconv.FormatUint(cluster, 10), "members": views}
				head := []string{"NAME", "STATUS", "IS LEADER", "PEER URL", "CLIENT URLS", "VERSION", "REPLICA", "GENERATION", "IS LEARNER"}
				return a.Print(output.Result{Data: data, Header: head, Rows: rows})
			})
		},
	}
}

var errNoPeerURL = cli.UsageErrorf("--peer-urls is required: the URL at which the other nodes reach this one, like http://10.0.0.4:7401")

func newMemberAddCommand(a *cli.App) *cobra.Command {
	var url string
	var learner bool
	cmd := &cobra.Command{
		Use:   "add NAME --peer-urls URL",
		Short: "Make room for a new node, and say how to start it",
		Long: `Make room for a new node, and say how to start it. The node copies the data, and votes
when it has caught up; a learner votes when it is promoted.

To call an addition off, remove the node.`,
		Example: "  conclave member add n4 --peer-urls http://10.0.0.4:7401",
		Args:    cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if url == "" {
				return errNoPeerURL
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				add := c.AddMember
				if learner {
					add = c.AddLearner
				}
				next, err := add(ctx, args[0], url)
				if err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": args[0], "next": next}, next, []string{"NAME", "NEXT"}, args[0], next)
			})
		},
	}
	cmd.Flags().StringVar(&url, "peer-urls", "", "URL at which the other nodes reach it")
	cmd.Flags().BoolVar(&learner, "learner", false, "give it no vote until it is promoted")
	return cmd
}

func newMemberPromoteCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "promote NAME",
		Short:   "Give a learner its vote",
		Example: "  conclave member promote n4",
		Args:    cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeMember(a, cmd, args[0], "votes", (*conclave.Client).PromoteMember)
		},
	}
}

func newMemberRemoveCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME",
		Short: "Take a node out of the cluster for good",
		Long: `Take a node out of the cluster for good, whether it runs or not. Its data directory is
of no use afterwards. This is refused if too few of the others run.`,
		Example: "  conclave member remove n4",
		Args:    cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeMember(a, cmd, args[0], "removed", (*conclave.Client).RemoveMember)
		},
	}
}

// changeMember runs a command that changes a member and has no answer.
func changeMember(a *cli.App, cmd *cobra.Command, name, outcome string, change func(*conclave.Client, context.Context, string) error) error {
	return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
		if err := change(c, ctx, name); err != nil {
			return err
		}
		return a.PrintOne(map[string]any{"name": name, "status": outcome}, name+" "+outcome, []string{"NAME", "STATUS"}, name, outcome)
	})
}

func newMemberUpdateCommand(a *cli.App) *cobra.Command {
	var url string
	cmd := &cobra.Command{
		Use:   "update NAME --peer-urls URL",
		Short: "Change where the others look for a node",
		Long: `Change where the others look for a node. When the node starts again, its own
--initial-advertise-peer-urls counts.`,
		Example: "  conclave member update n4 --peer-urls http://10.0.0.5:7401",
		Args:    cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if url == "" {
				return errNoPeerURL
			}
			return changeMember(a, cmd, args[0], "updated", func(c *conclave.Client, ctx context.Context, name string) error {
				return c.UpdateMember(ctx, name, url)
			})
		},
	}
	cmd.Flags().StringVar(&url, "peer-urls", "", "URL at which the other nodes reach it")
	return cmd
}

func newMemberReplaceCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "replace NAME",
		Short: "Let a node that lost its disk rejoin with an empty one",
		Long: `Let a node that lost its disk rejoin with an empty one. It gets a new identity,
so do this only if the old disk is gone for good. The other nodes must have a quorum,
and a node that is running with its data is not replaced.`,
		Example: "  conclave member replace n2",
		Args:    cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				next, err := c.ReplaceMember(ctx, args[0])
				if err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": args[0], "next": next}, next, []string{"NAME", "NEXT"}, args[0], next)
			})
		},
	}
}

func newMoveLeaderCommand(a *cli.App) *cobra.Command {
	var shard uint64
	cmd := &cobra.Command{
		Use:     "move-leader NAME",
		Short:   "Transfer the leadership of shards to a node",
		Example: "  conclave move-leader n2\n  conclave move-leader n3 --shard 2",
		Args:    cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if err := c.MoveLeader(ctx, args[0], shard); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"leader": args[0], "shard_id": shard}, fmt.Sprintf("%s leads", args[0]),
					[]string{"LEADER"}, args[0])
			})
		},
	}
	cmd.Flags().Uint64Var(&shard, "shard", 0, "only this shard (default: all)")
	return cmd
}
