package admin

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// hashesJSON has the hashes of a shard. Equal ignores missing ones.
type hashesJSON struct {
	Shard    uint64     `json:"shard_id"`
	Index    uint64     `json:"index"`
	Equal    bool       `json:"equal"`
	Replicas []hashJSON `json:"replicas"`
}

type hashJSON struct {
	Member  string `json:"member"`
	Hash    string `json:"hash,omitempty"`
	Problem string `json:"problem,omitempty"`
}

func newEndpointHashCommand(a *cli.App) *cobra.Command {
	var cluster bool
	cmd := &cobra.Command{
		Use:   "hash",
		Short: "Check the replicas for divergence",
		Long: `Check for divergence by comparing the hashes of each shard's replicas at the same index.
The exit code is 1 if they differ, and 3 if a replica is unreachable.`,
		Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				shards, err := c.CompareHashes(ctx)
				if err != nil {
					return err
				}
				return printHashes(a, shards)
			})
		},
	}
	defineCluster(cmd, &cluster)
	cmd.Flags().Lookup("cluster").Usage = "has no effect: all members are always compared"
	return cmd
}

func printHashes(a *cli.App, shards []conclave.ShardHashes) error {
	views, rows := []hashesJSON{}, [][]string{}
	var differ, silent int
	for _, s := range shards {
		hashes := distinct(s.Replicas)
		view := hashesJSON{Shard: s.Shard, Index: s.Index, Equal: hashes == 1, Replicas: []hashJSON{}}
		missing := hashes == 0
		for _, r := range s.Replicas {
			view.Replicas = append(view.Replicas, hashJSON(r))
			equal := fmt.Sprint(view.Equal)
			if r.Problem != "" {
				missing, equal = true, "-"
			}
			rows = append(rows, []string{fmt.Sprint(s.Shard), fmt.Sprint(s.Index), r.Member, cmp.Or(r.Hash, "-"), equal, r.Problem})
		}
		switch {
		case hashes > 1:
			differ++
		case missing:
			silent++
		}
		views = append(views, view)
	}
	err := a.Print(output.Result{Data: views, Header: []string{"SHARD", "INDEX", "MEMBER", "HASH", "EQUAL", "PROBLEM"}, Rows: rows})
	switch {
	case err != nil:
		return err
	case differ > 0:
		return cli.Exit(cli.ExitFailed, fmt.Sprintf("the replicas of %d of %d shards differ; keep their data directories and report a bug", differ, len(shards)))
	case silent > 0:
		return cli.Exit(cli.ExitUnavailable, fmt.Sprintf("not all replicas of %d of %d shards could be compared; try again when all nodes are running", silent, len(shards)))
	}
	return nil
}

// distinct counts the different hashes.
func distinct(replicas []conclave.ReplicaHash) int {
	seen := make(map[string]bool)
	for _, r := range replicas {
		if r.Problem == "" {
			seen[r.Hash] = true
		}
	}
	return len(seen)
}
