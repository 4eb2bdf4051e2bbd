package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

type placedShardJSON struct {
	Shard           uint64        `json:"shard_id"`
	State           string        `json:"state"`
	Namespaces      []string      `json:"namespaces"`
	Reserved        bool          `json:"reserved"`
	SizeBytes       int64         `json:"size_bytes"`
	Leader          string        `json:"leader"`
	Replicas        []replicaJSON `json:"replicas"`
	UnderReplicated bool          `json:"under_replicated"`
	Blocked         string        `json:"blocked"`
	ZoneAtRisk      bool          `json:"zone_at_risk"`
}

type replicaJSON struct {
	Node      string    `json:"node"`
	Role      string    `json:"role"`
	Reachable bool      `json:"reachable"`
	Replaces  string    `json:"replaces,omitempty"`
	Reason    string    `json:"reason,omitempty"`
	Since     time.Time `json:"since,omitzero"`
}

// listedNamespaces is how many names of a shard's namespaces a table shows.
const listedNamespaces = 3

func newShardListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the data shards and their replicas",
		Long: `List the data shards with their namespaces, size, leader and voting replicas. STATUS shows
moves in progress, or why a necessary move cannot begin. -w json lists all namespaces.`,
		Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			p, err := placementWithWarnings(cmd.Context(), a)
			if err != nil {
				return err
			}
			views, rows := []placedShardJSON{}, [][]string{}
			for _, s := range p.Shards {
				view := placedShardJSON{
					s.Shard, s.State, append([]string{}, s.Namespaces...), s.Reserved, s.SizeBytes, s.Leader, []replicaJSON{}, s.UnderReplicated, s.Blocked, s.ZoneAtRisk,
				}
				for _, r := range s.Replicas {
					view.Replicas = append(view.Replicas, replicaJSON(r))
				}
				views, rows = append(views, view), append(rows, shardRow(s))
			}
			head := []string{"SHARD", "NAMESPACES", "SIZE", "LEADER", "REPLICAS", "STATUS"}
			return a.Print(output.Result{Data: map[string]any{"shards": views}, Header: head, Rows: rows})
		},
	}
}

func shardRow(s conclave.PlacedShard) []string {
	names := strings.Join(s.Namespaces[:min(len(s.Namespaces), listedNamespaces)], ",")
	if more := len(s.Namespaces) - listedNamespaces; more > 0 {
		names += fmt.Sprintf(",+%d", more)
	}
	if s.Reserved && names != "" {
		names += " (own shard)"
	}
	size := ""
	if s.SizeBytes > 0 {
		size = output.FormatSize(s.SizeBytes)
	}
	var voters []string
	for _, r := range s.Replicas {
		if r.Role == "voting" {
			voters = append(voters, r.Node)
		}
	}
	slices.Sort(voters)
	return []string{fmt.Sprint(s.Shard), names, size, s.Leader, strings.Join(voters, ","), shardStatus(s)}
}

// shardStatus lists what is unusual about a shard.
func shardStatus(s conclave.PlacedShard) string {
	var parts []string
	switch {
	case s.State != "active":
		parts = append(parts, s.State)
	case s.Leader == "":
		parts = append(parts, "no leader")
	}
	if s.UnderReplicated {
		parts = append(parts, "under-replicated")
	}
	for _, r := range s.Replicas {
		switch {
		case r.Replaces != "":
			parts = append(parts, fmt.Sprintf("moving from %s to %s (%s)", r.Replaces, r.Node, r.Reason))
		case r.Role != "voting":
			parts = append(parts, fmt.Sprintf("%s is %s (%s)", r.Node, r.Role, r.Reason))
		case !r.Reachable:
			parts = append(parts, r.Node+" is unreachable")
		}
	}
	if s.Blocked != "" {
		parts = append(parts, "blocked: "+s.Blocked)
	}
	if len(parts) == 0 {
		return "ok"
	}
	return strings.Join(parts, "; ")
}
