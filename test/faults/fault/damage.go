package fault

import (
	"context"
	"errors"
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

const largeKey = "large"

// damageFiles is F19. A lock is held throughout, and a large value is read through the damaged node.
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
	value := strings.Repeat(fmt.Sprintf("%016x", s.Rand.Uint64()), 150)
	hold, err := holdAndWrite(ctx, c, value)
	if err != nil {
		return err
	}
	defer n.ExpectQuarantines("")()
	s.begin(n.Name(), false)
	if err := s.damageOne(ctx, n, value); err != nil {
		return fmt.Errorf("%s: %w", s.target, err)
	}
	if err := hold.Unlock(ctx); err != nil {
		s.complain("%s: a lock was lost: %v", s.target, err)
	}
	return fileutil.RemoveAll(filepath.Join(n.Dir(), "damaged")) // or the node would take its disk for failing
}

// holdAndWrite takes a lock, and writes a value for a blob file.
func holdAndWrite(ctx context.Context, c *conclave.Client, value string) (*conclave.Hold, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if _, err := c.Put(ctx, largeKey, value); err != nil {
		return nil, err
	}
	session, err := c.NewSession(ctx, conclave.WithTTL(10*time.Second))
	if err != nil {
		return nil, err
	}
	return session.Mutex("held").Lock(ctx)
}

func (s *Scene) damageOne(ctx context.Context, n *rig.Node, value string) error {
	if s.Rand.IntN(4) == 0 && s.wound(n, damage.StateTable, damage.StateBlob) != "" {
		s.target += ", while it runs"
		return s.recovers(ctx, n, value, 2) // the first scrub may have passed the file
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
		return s.recovers(ctx, n, value, 1)
	}
	if wrong := began.wrongEnd(); wrong != "" {
		s.complain("%s: %s", s.target, wrong)
	}
	if err := s.replace(ctx, n); err != nil {
		return err
	}
	return s.recovers(ctx, n, value, 0)
}

// wounds has the ways to damage a file, by their frequency.
var wounds = []func(*rand.Rand, string) (damage.Wound, error){
	damage.Flip, damage.Flip, damage.Truncate, damage.Truncate, damage.Delete, damage.Delete, damage.Zero, damage.Torn,
}

// wound damages a file of one of some kinds, and returns that kind, or "" if there is no such file.
func (s *Scene) wound(n *rig.Node, kinds ...damage.Kind) damage.Kind {
	for _, i := range s.Rand.Perm(len(kinds)) {
		path, err := damage.Pick(s.Rand, n.Dir(), kinds[i])
		if err != nil {
			continue
		}
		way := wounds[s.Rand.IntN(len(wounds))]
		if kinds[i] == damage.Marker {
			way = damage.Delete
		}
		if wound, err := way(s.Rand, path); err == nil { // a running node may have removed it
			s.target = fmt.Sprintf("%s: %s: %s", n.Name(), kinds[i], wound)
			return kinds[i]
		}
	}
	return ""
}

// recovers is healed, followed by a read of the large value. In half of the cases, one also precedes the scrubs.
func (s *Scene) recovers(ctx context.Context, n *rig.Node, value string, scrubs int) error {
	if s.Rand.IntN(2) == 0 {
		if err := s.readLarge(ctx, n, value); err != nil {
			return err
		}
	}
	if err := s.healed(ctx, n, scrubs); err != nil {
		return err
	}
	return s.readLarge(ctx, n, value)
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

// readLarge checks the large value through one node, which may be restarting.
func (s *Scene) readLarge(ctx context.Context, n *rig.Node, want string) error {
	return repeat(ctx, func(ctx context.Context) error {
		c, err := s.Cluster.DialNode(ctx, n, conclave.WithNamespace(Aside))
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // it has no session
		kv, err := c.Get(ctx, largeKey)
		if errors.Is(err, conclave.ErrKeyNotFound) || err == nil && kv.String() != want {
			s.complain("%s: a read returned %.40q and %v, want %.40q", s.target, kv, err, want)
			return nil
		}
		return err
	})
}
