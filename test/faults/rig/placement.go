//go:build linux

package rig

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// systemShard is on every node, with or without placement.
const systemShard = 1

// Place enables placement without balancing, waits until it has settled, and returns the data
// shards. It must not be called concurrently with other methods.
func (c *Cluster) Place(ctx context.Context, replicas int) (shards []uint64, err error) {
	req := &conclavev1.SetPlacementRequest{Replicas: int32(replicas), Balance: new(false)}
	if err := c.untilAll(ctx, func(ctx context.Context) error {
		return c.ask.call(ctx, c.nodes[0], quickAnswer, "PlacementService/SetPlacement", req, &conclavev1.SetPlacementResponse{})
	}); err != nil {
		return nil, err
	}
	c.replicas = replicas
	if err := c.Settled(ctx); err != nil {
		return nil, err
	}
	table, err := c.ask.placement(ctx, c.nodes[0])
	for _, row := range table.GetShards() {
		shards = append(shards, row.GetShardId())
	}
	return shards, err
}

// Replicas returns how many replicas a shard must have.
func (c *Cluster) Replicas(shard uint64) int {
	if c.replicas == 0 || shard == systemShard {
		return len(c.nodes)
	}
	return c.replicas
}

// Settled waits for at most a minute until no replica moves, and each node has the state of exactly
// the replicas that the table gives it.
func (c *Cluster) Settled(ctx context.Context) error {
	return c.untilAll(ctx, func(ctx context.Context) error {
		table, err := c.ask.placement(ctx, c.nodes[0])
		if err != nil {
			return err
		}
		shards := make(map[string][]uint64) // by node
		for _, row := range table.GetShards() {
			voters := c.voters(row)
			if voters == nil {
				return fmt.Errorf("shard %d has not settled: %v", row.GetShardId(), row)
			}
			for _, name := range voters {
				shards[name] = append(shards[name], row.GetShardId())
			}
		}
		return each(c.nodes, func(_ int, n *Node) error {
			return checkStates(filepath.Join(n.dir, "sm"), append(shards[n.name], systemShard))
		})
	})
}

// voters returns the nodes of a shard's replicas, or nil unless it has the right number and all vote.
func (c *Cluster) voters(row *conclavev1.PlacedShard) (names []string) {
	for _, r := range row.GetReplicas() {
		if r.GetRole() != "voting" {
			return nil
		}
		names = append(names, r.GetNode())
	}
	if len(names) != c.replicas {
		return nil
	}
	return names
}

// checkStates checks that a directory has a state and its mark for each of the shards, and nothing else.
func checkStates(dir string, shards []uint64) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var names, have, want []string
	for _, e := range entries {
		shard, _, _ := strings.Cut(e.Name(), "-")
		names, have = append(names, e.Name()), append(have, shard)
	}
	for _, shard := range shards {
		want = append(want, fmt.Sprint(shard), fmt.Sprint(shard))
	}
	slices.Sort(have)
	if slices.Sort(want); !slices.Equal(have, want) {
		return fmt.Errorf("orphaned or missing state: %s has %v for the shards %v", dir, names, shards)
	}
	return nil
}

// placement asks a node for its shard table.
func (a *asker) placement(ctx context.Context, n *Node) (*conclavev1.GetPlacementResponse, error) {
	out := &conclavev1.GetPlacementResponse{}
	return out, a.call(ctx, n, quickAnswer, "PlacementService/GetPlacement", &conclavev1.GetPlacementRequest{}, out)
}

// row asks a node for its row of a shard.
func (a *asker) row(ctx context.Context, n *Node, shard uint64) (*conclavev1.PlacedShard, error) {
	table, err := a.placement(ctx, n)
	if err != nil {
		return nil, err
	}
	for _, row := range table.GetShards() {
		if row.GetShardId() == shard {
			return row, nil
		}
	}
	return nil, fmt.Errorf("%s does not know shard %d", n.name, shard)
}

// Hosts returns the nodes that must have a replica of a shard.
func (c *Cluster) Hosts(ctx context.Context, shard uint64) ([]*Node, error) {
	if c.Replicas(shard) == len(c.nodes) {
		return c.nodes, nil
	}
	row, err := c.ask.row(ctx, c.nodes[0], shard)
	if err != nil {
		return nil, err
	}
	voters := c.voters(row)
	if voters == nil {
		return nil, fmt.Errorf("shard %d has not settled: %v", shard, row)
	}
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *Node) bool { return !slices.Contains(voters, n.name) }), nil
}
