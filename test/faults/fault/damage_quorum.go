package fault

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/disk/damage"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// damageQuorum is F38. One shard loses the states on a majority of its nodes: the first is damaged, and each
// other one is damaged or down. The cluster must serve before the nodes that are down return.
func damageQuorum(ctx context.Context, s *Scene) error {
	if err := s.Cluster.Healthy(ctx); err != nil {
		return err
	}
	c, err := s.aside(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // it has no session
	value := strings.Repeat(fmt.Sprintf("%016x", s.Rand.Uint64()), 150)
	if err := putLarge(ctx, c, value); err != nil {
		return err
	}
	nodes := s.shuffled()
	nodes = nodes[:len(nodes)/2+1]
	down := nodes[:s.Rand.IntN((len(s.Cluster.Nodes())+1)/2)]
	damaged := nodes[len(down):]
	shard := []uint64{1, rig.DefaultShard, rig.DefaultShard}[s.Rand.IntN(3)]
	s.begin(fmt.Sprintf("shard %d, damaged: %s, down: %s", shard, names(damaged), names(down)), false)
	for _, n := range down {
		n.Kill()
	}
	s.wait(ctx)
	for _, n := range damaged {
		defer n.ExpectQuarantines("")()
	}
	if err := s.damageStates(ctx, damaged, shard); err != nil {
		return err
	}
	if err := s.servesAfterScrubs(ctx, damaged, value); err != nil && ctx.Err() == nil {
		s.complain("%s: the cluster has not recovered: %v", s.target, err)
	}
	if err := s.revive(ctx, down...); err != nil {
		return err
	}
	for _, n := range damaged {
		if err := s.recovers(ctx, n, value, 1); err != nil {
			return fmt.Errorf("%s: %w", s.target, err)
		}
	}
	for _, n := range damaged {
		err = errors.Join(err, fileutil.RemoveAll(filepath.Join(n.Dir(), "damaged"))) // or the node would take its disk for failing
	}
	return err
}

func putLarge(ctx context.Context, c *conclave.Client, value string) error {
	return repeat(ctx, func(ctx context.Context) error {
		_, err := c.Put(ctx, largeKey, value)
		return err
	})
}

// damageStates damages a file of a shard's state on each node, and restarts most of the nodes around that.
func (s *Scene) damageStates(ctx context.Context, nodes []*rig.Node, shard uint64) error {
	var stopped []*rig.Node
	for _, n := range nodes {
		kinds := []damage.Kind{damage.StateTable, damage.StateBlob}
		if way := s.Rand.IntN(3); way > 0 {
			if way == 1 {
				n.Terminate() // which writes tables
				pause.Unless(ctx, n.Exited(), patience)
			}
			n.Kill()
			stopped, kinds = append(stopped, n), append(kinds, damage.StateManifest, damage.StatePointer)
		}
		var paths []string
		for _, kind := range kinds {
			files, err := damage.Files(n.Dir(), kind)
			if err != nil {
				return err
			}
			for _, path := range files {
				if strings.Contains(path, fmt.Sprintf("/sm/%d-", shard)) {
					paths = append(paths, path)
				}
			}
		}
		if len(paths) == 0 {
			continue
		}
		if wound, err := wounds[s.Rand.IntN(len(wounds))](s.Rand, paths[s.Rand.IntN(len(paths))]); err == nil { // a running node may have removed it
			s.target += fmt.Sprintf("; %s", wound)
		}
	}
	for _, n := range stopped {
		if err := n.Start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// servesAfterScrubs returns an error unless each node finds its damage, still returns the large value, and
// has a quorum in every shard.
func (s *Scene) servesAfterScrubs(ctx context.Context, nodes []*rig.Node, value string) error {
	for _, n := range nodes {
		if err := n.AwaitScrubs(ctx, 2); err != nil { // the first one may have passed the file
			return err
		}
		if err := s.readLarge(ctx, n, value); err != nil {
			return err
		}
	}
	return repeat(ctx, func(ctx context.Context) error {
		_, err := s.Client.CompareHashes(ctx) // commits an entry in each shard
		return err
	})
}
