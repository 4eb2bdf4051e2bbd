package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/text/names"
	conclave "github.com/conclavehq/conclave/sdk"
)

// hashesJSON has the hashes of a shard. Equal ignores missing ones.
type hashesJSON struct {
	Shard    uint64     `json:"shard_id"`
	Index    uint64     `json:"index"`
	Equal    bool       `json:"equal"`
	Replicas []hashJSON `json:"replicas"`
	// Odd has the members that differ from the majority, if there is one.
	Odd []string `json:"odd,omitempty"`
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
A replica that differs from the majority is quarantined and rebuilt.
The exit code is 1 if they differ, and 3 if a replica is unreachable.
Hashing reads all data, so a large cluster needs a longer --timeout.`,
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
	var differ []string
	silent := 0
	for _, s := range shards {
		hashes, majority := distinct(s.Replicas)
		view := hashesJSON{Shard: s.Shard, Index: s.Index, Equal: hashes == 1, Replicas: []hashJSON{}}
		missing := hashes == 0
		for _, r := range s.Replicas {
			view.Replicas = append(view.Replicas, hashJSON(r))
			equal := fmt.Sprint(view.Equal || r.Hash == majority)
			if r.Problem != "" {
				missing, equal = true, "-"
			} else if majority != "" && r.Hash != majority {
				view.Odd, r.Problem = append(view.Odd, r.Member), "differs from the majority"
			}
			rows = append(rows, []string{fmt.Sprint(s.Shard), fmt.Sprint(s.Index), r.Member, cmp.Or(r.Hash, "-"), equal, r.Problem})
		}
		switch {
		case len(view.Odd) > 0:
			differ = append(differ, fmt.Sprintf("%s in shard %d", strings.Join(view.Odd, " and "), s.Shard))
		case hashes > 1:
			differ = append(differ, fmt.Sprintf("no majority in shard %d", s.Shard))
		case missing:
			silent++
		}
		views = append(views, view)
	}
	err := a.Print(output.Result{Data: views, Header: []string{"SHARD", "INDEX", "MEMBER", "HASH", "EQUAL", "PROBLEM"}, Rows: rows})
	switch {
	case err != nil:
		return err
	case len(differ) > 0:
		return cli.Exit(cli.ExitFailed, fmt.Sprintf("the replicas of %d of %d shards differ (%s); `conclave status` shows the rebuild, or what to do",
			len(differ), len(shards), names.List(differ)))
	case silent > 0:
		return cli.Exit(cli.ExitUnavailable, fmt.Sprintf("not all replicas of %d of %d shards could be compared; try again when all nodes are running, or with a longer --timeout", silent, len(shards)))
	}
	return nil
}

// distinct counts the different hashes, and returns that of more than half of the replicas, or "".
func distinct(replicas []conclave.ReplicaHash) (count int, majority string) {
	seen := make(map[string]int)
	for _, r := range replicas {
		if r.Problem != "" {
			continue
		}
		if seen[r.Hash]++; 2*seen[r.Hash] > len(replicas) {
			majority = r.Hash
		}
	}
	return len(seen), majority
}
