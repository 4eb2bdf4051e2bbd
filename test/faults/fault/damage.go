package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/disk/damage"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// damageFiles is F19. A lock is held throughout.
func damageFiles(ctx context.Context, s *Scene) error {
	if err := s.Cluster.Healthy(ctx); err != nil {
		return err
	}
	n, release, err := s.one(ctx, 0.5)
	if err != nil {
		return err
	}
	defer release()
	c, err := s.aside(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // ends the session
	hold, err := holdAndWrite(ctx, c)
	if err != nil {
		return err
	}
	defer n.ExpectQuarantines()()
	s.begin(n.Name(), false)
	if err := s.damageOne(ctx, n); err != nil {
		return fmt.Errorf("%s: %w", s.target, err)
	}
	if err := hold.Unlock(ctx); err != nil {
		s.complain("%s: a lock was lost: %v", s.target, err)
	}
	return fileutil.RemoveAll(filepath.Join(n.Dir(), "damaged")) // or the node would take its disk for failing
}

// holdAndWrite takes a lock, and writes a value for a blob file.
func holdAndWrite(ctx context.Context, c *conclave.Client) (*conclave.Hold, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if _, err := c.Put(ctx, "large", strings.Repeat("value ", 400)); err != nil {
		return nil, err
	}
	session, err := c.NewSession(ctx, conclave.WithTTL(10*time.Second))
	if err != nil {
		return nil, err
	}
	return session.Mutex("held").Lock(ctx)
}

func (s *Scene) damageOne(ctx context.Context, n *rig.Node) error {
	if s.Rand.IntN(4) == 0 && s.wound(n, damage.StateTable, damage.StateBlob) != "" {
		s.target += ", while it runs"
		return s.healed(ctx, n, 2) // the first scrub may have passed the file
	}
	if s.Rand.IntN(2) == 0 {
		n.Kill()
	} else {
		n.Terminate() // which writes tables
		pause.Unless(ctx, n.Exited(), patience)
	}
	s.wait(ctx)
	kind := s.wound(n, damage.Kinds()...)
	began, err := s.try(ctx, n)
	if err != nil {
		return err
	}
	if kind != damage.Identity || began.ready {
		return s.healed(ctx, n, 1)
	}
	if wrong := began.wrongEnd(); wrong != "" {
		s.complain("%s: %s", s.target, wrong)
	}
	if err := s.replace(ctx, n); err != nil {
		return err
	}
	return s.healed(ctx, n, 0)
}

// wound damages a file of one of some kinds, and returns that kind, or "" if there is no such file.
func (s *Scene) wound(n *rig.Node, kinds ...damage.Kind) damage.Kind {
	ways := []func(*rand.Rand, string) (damage.Wound, error){damage.Flip, damage.Flip, damage.Truncate, damage.Delete, damage.Zero, damage.Torn}
	for _, i := range s.Rand.Perm(len(kinds)) {
		path, err := damage.Pick(s.Rand, n.Dir(), kinds[i])
		if err != nil {
			continue
		}
		if wound, err := ways[s.Rand.IntN(len(ways))](s.Rand, path); err == nil { // a running node may have removed it
			s.target = fmt.Sprintf("%s: %s: %s", n.Name(), kinds[i], wound)
			return kinds[i]
		}
	}
	return ""
}

// healed waits until a node has completed more scrubs, and all shards have their replicas, which must be equal.
func (s *Scene) healed(ctx context.Context, n *rig.Node, scrubs int) error {
	if err := n.AwaitScrubs(ctx, scrubs); err != nil {
		return err
	}
	if err := s.Cluster.Healthy(ctx); err != nil {
		return err
	}
	shards, err := s.Cluster.Hashes(ctx)
	for _, shard := range shards {
		if !shard.Equal {
			s.complain("%s: the replicas differ: %+v", s.target, shard)
		}
	}
	return err
}
