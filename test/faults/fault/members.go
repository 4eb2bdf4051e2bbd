package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// removal is in the sentence of a node that was removed.
const removal = "was removed from the cluster"

// changeMembers is F29: a node is removed, which it has to say when it ends, and comes back as a
// new one, that votes at once or is promoted. Meanwhile another node is killed or cut off.
func changeMembers(ctx context.Context, s *Scene) error {
	n, release, err := s.one(ctx, 0.5)
	if err != nil {
		return err
	}
	defer release()
	s.begin(n.Name(), s.leads(ctx, n))
	if err := s.remove(ctx, n, s.disturbed); err != nil {
		return err
	}
	learner := s.Rand.IntN(2) == 0
	if err := s.add(ctx, n, learner, s.disturbed); err != nil {
		return err
	}
	if err := s.revive(ctx, n); err != nil {
		return err
	}
	return s.disturbed(ctx, n, func(ctx context.Context) error {
		if learner {
			return s.Client.PromoteMember(ctx, n.Name())
		}
		return s.votes(ctx, n)
	})
}

// retry repeats a change of a node's membership until it succeeds.
type retry func(ctx context.Context, n *rig.Node, change func(context.Context) error) error

// remove removes a member, waits for its exit and deletes its data.
func (s *Scene) remove(ctx context.Context, n *rig.Node, try retry) error {
	began := time.Now()
	if err := try(ctx, n, func(ctx context.Context) error { return s.Client.RemoveMember(ctx, n.Name()) }); err != nil {
		return fmt.Errorf("removing %s: %w", n.Name(), err)
	}
	if err := s.leaves(ctx, n, began); err != nil {
		return err
	}
	return os.RemoveAll(n.Dir())
}

// add adds a removed node as a member, without starting it.
func (s *Scene) add(ctx context.Context, n *rig.Node, learner bool, try retry) error {
	add := s.Client.AddMember
	if learner {
		add = s.Client.AddLearner
	}
	if err := try(ctx, n, func(ctx context.Context) error {
		_, err := add(ctx, n.Name(), n.PeerURL())
		return err
	}); err != nil {
		return fmt.Errorf("adding %s: %w", n.Name(), err)
	}
	n.SetFlag("--initial-cluster-state", "existing")
	return nil
}

// repeat is a retry that returns the last error after patience.
func (*Scene) repeat(ctx context.Context, _ *rig.Node, change func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if err := change(ctx); err == nil || !pause.For(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// disturbed is a retry during which another node is harmed.
func (s *Scene) disturbed(ctx context.Context, n *rig.Node, change func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	changed := make(chan error, 1)
	go func() { changed <- s.repeat(ctx, n, change) }()
	others := s.others(n)
	victim := others[s.Rand.IntN(len(others))]
	pause.For(ctx, time.Duration(s.Rand.IntN(100))*time.Millisecond)
	harmed := s.harm(ctx, victim)
	return errors.Join(<-changed, harmed)
}

// harm kills a node, or cuts it off from the others for a while.
func (s *Scene) harm(ctx context.Context, n *rig.Node) error {
	if s.Rand.IntN(2) == 0 {
		n.Kill()
		return s.revive(ctx, n)
	}
	var changes []change
	for _, other := range s.others(n) {
		changes = append(changes, both(n.Name(), other.Name(), cut)...)
	}
	return s.apply(ctx, changes)
}

// leaves waits until a removed node has ended, and complains if it does not say why.
func (s *Scene) leaves(ctx context.Context, n *rig.Node, began time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case <-n.Exited():
	case <-ctx.Done():
		s.complain("%s was removed and goes on", n.Name())
		n.Kill()
		return nil
	}
	a := &attempt{node: n, began: began}
	if s.look(a); a.wrongEnd() != "" || !strings.Contains(a.end.Said, removal) {
		s.complain("%s was removed and ended otherwise: %s", n.Name(), a.wrongEnd())
	}
	return nil
}

// votes returns an error unless a node is a member with a vote.
func (s *Scene) votes(ctx context.Context, n *rig.Node) error {
	_, members, err := s.Client.Members(ctx)
	for _, m := range members {
		if m.Name == n.Name() && m.Status == "started" && !m.IsLearner {
			return nil
		}
	}
	return errors.Join(fmt.Errorf("%s does not vote", n.Name()), err)
}
