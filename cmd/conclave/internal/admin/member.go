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

const memberHelp = `List, add and remove the members of the cluster. Membership changes are applied one at a
time. A change that would cause quorum loss is rejected.`

const memberExample = `  conclave member list -w table
  conclave member add n4 --peer-urls http://10.0.0.4:7401
  conclave member remove n1
  conclave member replace n2`

// Commands returns the namespace, member, placement, shard, endpoint, move-leader and upgrade commands.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		newNamespaceCommand(a), newMemberCommand(a), newPlacementCommand(a), newShardCommand(a), newEndpointCommand(a), newMoveLeaderCommand(a),
		newUpgradeCommand(a),
	}
}

func newMemberCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("member", "Manage cluster membership", memberHelp,
		newMemberListCommand(a), newMemberAddCommand(a), newMemberPromoteCommand(a), newMemberRemoveCommand(a),
		newMemberDrainCommand(a), newMemberUpdateCommand(a), newMemberReplaceCommand(a))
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
	Zone       string   `json:"zone"`
	Draining   bool     `json:"draining"`
	Replicas   int      `json:"replicas"`
	Leaders    int      `json:"leaders"`
}

func newMemberListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the members of the cluster",
		Long: `List the members of the cluster. IS LEADER refers to the shard of --namespace or, without
that flag, to the system shard. A member that does not respond to its peers is shown as
unreachable. SHARDS counts its replicas of data shards, and LEADS those that lead.`,
		Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				list := c.Members
				if cmd.Flags().Changed("namespace") { // CONCLAVE_NAMESPACE does not apply here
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
						m.Version, m.ReplicaID, m.Generation, m.IsLearner, m.Zone, m.Draining, m.Replicas, m.Leaders,
					})
					rows = append(rows, []string{
						m.Name, m.Status, fmt.Sprint(m.IsLeader), m.PeerURL, strings.Join(m.ClientURLs, ","),
						m.Version, fmt.Sprint(m.ReplicaID), fmt.Sprint(m.Generation), fmt.Sprint(m.IsLearner),
						m.Zone, fmt.Sprint(m.Replicas), fmt.Sprint(m.Leaders), fmt.Sprint(m.Draining),
					})
				}
				// As a string, because it may be too large for an exact JSON number.
				data := map[string]any{"cluster_id": strconv.FormatUint(cluster, 10), "members": views}
				head := []string{
					"NAME", "STATUS", "IS LEADER", "PEER URL", "CLIENT URLS", "VERSION", "REPLICA", "GENERATION", "IS LEARNER",
					"ZONE", "SHARDS", "LEADS", "DRAINING",
				}
				return a.Print(output.Result{Data: data, Header: head, Rows: rows})
			})
		},
	}
}

var errNoPeerURL = cli.UsageErrorf("--peer-urls is required: set the node's peer URL, such as http://10.0.0.4:7401")

func newMemberAddCommand(a *cli.App) *cobra.Command {
	var url string
	var learner bool
	cmd := &cobra.Command{
		Use:   "add NAME --peer-urls URL",
		Short: "Add a member and print its startup flags",
		Long: `Add a member and print its startup flags. The new node copies the data and becomes a
voter once it has caught up. A learner does not vote until it is promoted.

To cancel an addition, remove the member.`,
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
	cmd.Flags().StringVar(&url, "peer-urls", "", "URL at which other members reach the node")
	cmd.Flags().BoolVar(&learner, "learner", false, "add the node as a non-voting learner")
	return cmd
}

func newMemberPromoteCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "promote NAME",
		Short:   "Promote a learner to a voting member",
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
		Short: "Permanently remove a member",
		Long: `Permanently remove a member, whether or not it is running. Its data directory cannot be
used again. The request is rejected if the remaining members would have no quorum.

With placement, the command waits until the member's replicas have moved to other nodes.
The removal continues if the command is interrupted.`,
		Example: "  conclave member remove n4",
		Args:    cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := removeMember(cmd.Context(), a, args[0]); err != nil {
				return err
			}
			return printMember(a, args[0], "removed")
		},
	}
}

// changeMember applies a membership change that returns no data, and prints its outcome.
func changeMember(a *cli.App, cmd *cobra.Command, name, outcome string, change func(*conclave.Client, context.Context, string) error) error {
	return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
		if err := change(c, ctx, name); err != nil {
			return err
		}
		return printMember(a, name, outcome)
	})
}

func printMember(a *cli.App, name, outcome string) error {
	return a.PrintOne(map[string]any{"name": name, "status": outcome}, name+" "+outcome, []string{"NAME", "STATUS"}, name, outcome)
}

func newMemberUpdateCommand(a *cli.App) *cobra.Command {
	var url string
	cmd := &cobra.Command{
		Use:   "update NAME --peer-urls URL",
		Short: "Change the peer URL of a member",
		Long: `Change the URL at which other members reach a node. When the node restarts, its own
--initial-advertise-peer-urls takes precedence.`,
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
	cmd.Flags().StringVar(&url, "peer-urls", "", "URL at which other members reach the node")
	return cmd
}

func newMemberReplaceCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "replace NAME",
		Short: "Let a member that lost its disk rejoin with an empty one",
		Long: `Let a member that lost its disk rejoin with an empty data directory. It gets a new
identity, so do this only if the old data is permanently lost. The other members must
have a quorum. A member that is still running with its data is not replaced.`,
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
	cmd.Flags().Uint64Var(&shard, "shard", 0, "transfer only this shard (default: all)")
	return cmd
}
