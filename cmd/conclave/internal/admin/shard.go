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

const shardHelp = `A data shard is a Raft group that stores namespaces. Adding, moving and dropping shards
requires placement; see conclave placement.`

func newShardCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("shard", "List, add, move and drop data shards", shardHelp,
		newShardListCommand(a), newShardAddCommand(a), newShardMoveCommand(a), newShardDropCommand(a))
	group.Example = "  conclave shard list\n  conclave shard add --count 4\n  conclave shard move 6 --from n1 --to n7"
	return group
}

// systemShard is on every node, and cannot be moved or dropped.
const systemShard = 1

func parseShard(text string) (uint64, error) {
	id, err := strconv.ParseUint(text, 10, 64)
	if err != nil || id <= systemShard {
		return 0, cli.UsageErrorf("SHARD %q: must be an ID from conclave shard list", text)
	}
	return id, nil
}

func newShardAddCommand(a *cli.App) *cobra.Command {
	var count int32
	cmd := &cobra.Command{
		Use:     "add",
		Short:   "Add shared shards for new namespaces",
		Long:    "Add shared shards for new namespaces. Existing namespaces stay in their shards.",
		Example: "  conclave shard add --count 4",
		Args:    cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if count < 1 || count > 64 {
				return cli.UsageErrorf("--count %d: must be 1 to 64", count)
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				ids, err := c.AddShards(ctx, count)
				if err != nil {
					return err
				}
				var rows [][]string
				for _, id := range ids {
					rows = append(rows, []string{fmt.Sprint(id), "added"})
				}
				return a.Print(output.Result{Data: map[string]any{"shard_ids": ids}, Header: []string{"SHARD", "STATUS"}, Rows: rows})
			})
		},
	}
	cmd.Flags().Int32Var(&count, "count", 1, "number of shards, 1 to 64")
	return cmd
}

func newShardMoveCommand(a *cli.App) *cobra.Command {
	var from, to string
	cmd := &cobra.Command{
		Use:   "move SHARD --from NODE --to NODE",
		Short: "Move a replica to another node",
		Long: `Begin to move a replica to another node; conclave shard list shows the progress. First
turn balancing off with conclave placement set --balance=false. A move that puts more
replicas into one zone than necessary is reverted.`,
		Example: "  conclave shard move 6 --from n1 --to n7",
		Args:    cli.Args("SHARD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := parseShard(args[0])
			if err != nil {
				return err
			}
			if from == "" || to == "" {
				return cli.UsageErrorf("--from and --to are required: name the node that has the replica, and the one that gets it")
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if err := c.MoveShard(ctx, id, from, to); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"shard_id": id, "from": from, "to": to}, fmt.Sprintf("moving shard %d from %s to %s", id, from, to),
					[]string{"SHARD", "FROM", "TO"}, fmt.Sprint(id), from, to)
			})
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "node that has the replica")
	cmd.Flags().StringVar(&to, "to", "", "node that gets the replica")
	return cmd
}

func newShardDropCommand(a *cli.App) *cobra.Command {
	var lost, quarantined bool
	cmd := &cobra.Command{
		Use:   "drop SHARD",
		Short: "Delete an empty shard, or one that has lost its quorum",
		Long: `Delete a shard that has no namespace.

With --lost, delete a shard that has lost its quorum permanently, with all its namespaces
and its surviving replicas. First save each namespace with
conclave snapshot save --rescue.`,
		Example: "  conclave shard drop 8\n  conclave shard drop 6 --lost",
		Args:    cli.Args("SHARD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := parseShard(args[0])
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) (err error) {
				var deleted []string
				switch {
				case lost && quarantined:
					deleted, err = c.DiscardLostShard(ctx, id)
				case lost:
					deleted, err = c.DropLostShard(ctx, id)
				default:
					err = c.DropShard(ctx, id)
				}
				if err != nil {
					return err
				}
				text, names := fmt.Sprintf("shard %d dropped", id), strings.Join(deleted, ", ")
				if names != "" {
					text += "; deleted namespaces: " + names
				}
				return a.PrintOne(map[string]any{"shard_id": id, "namespaces": append([]string{}, deleted...)}, text,
					[]string{"SHARD", "DELETED NAMESPACES"}, fmt.Sprint(id), names)
			})
		},
	}
	cmd.Flags().BoolVar(&lost, "lost", false, "the shard has lost its quorum permanently: delete its namespaces too")
	cmd.Flags().BoolVar(&quarantined, "discard-quarantined", false, "with --lost, also delete quarantined replicas, which --rescue cannot read")
	return cmd
}
