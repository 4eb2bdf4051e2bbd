package fault

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// jumps are how far a wall clock may jump.
var jumps = []time.Duration{
	time.Second, -time.Second, 5 * time.Second, -5 * time.Second, time.Minute, -time.Minute,
	time.Hour, -time.Hour, 48 * time.Hour, -48 * time.Hour,
}

// hand is that of a node's clock. Each jump is from where it has come to; it stays
// there until the process ends, and the next one begins with the machine's time.
type hand struct {
	node string
	of   int             // the number of nodes
	life <-chan struct{} // identifies the process
	move func(by time.Duration) error
	// busy tells whether somebody else ends the process, or stops it.
	busy func() bool
}

// minorityInjections is how many of a run's first injections move the same node's clock. Until a second clock
// moves, no schedule may fire early at all.
const minorityInjections = 3

// clocks is what the injections of a run have done to the wall clocks.
type clocks struct {
	mu         sync.Mutex
	injections int
	first      *rig.Node
	offsets    map[<-chan struct{}]time.Duration // by hand.life
}

// only counts an injection, and returns the only node whose clock it may move, or nil for any.
func (c *clocks) only(candidate *rig.Node) *rig.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.injections++; c.injections > minorityInjections {
		return nil
	}
	c.first = cmp.Or(c.first, candidate)
	return c.first
}

// add records a jump, and returns how far the clock is ahead after it.
func (c *clocks) add(h hand, by time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.offsets == nil {
		c.offsets = make(map[<-chan struct{}]time.Duration)
	}
	c.offsets[h.life] += by
	return c.offsets[h.life]
}

func (c *clocks) offset(h hand) time.Duration { return c.add(h, 0) }

// wallClock is F13.
func wallClock(ctx context.Context, s *Scene) error {
	nodes, together := s.shuffled(), false
	first := nodes[0]
	asking, cancel := context.WithTimeout(ctx, time.Second) // another fault may prevent an election
	defer cancel()
	if leader, err := s.Cluster.Leader(asking); err == nil {
		first = leader
	}
	switch only, kind := s.Taken.clocks.only(first), s.Rand.IntN(4); {
	case only != nil:
		nodes = []*rig.Node{only}
	case kind == 0:
		together = true
	case kind > 1:
		nodes = nodes[:1]
	}
	var hands []hand
	for _, n := range nodes {
		h, err := s.hand(n)
		if err != nil {
			return err
		}
		if h != nil {
			hands = append(hands, *h)
		}
	}
	if err := s.moveHands(ctx, hands, together); err != nil {
		return err
	}
	return s.reviveFree(ctx)
}

// hand takes hold of a node's clock: nil when another injection has the node.
func (s *Scene) hand(n *rig.Node) (*hand, error) {
	over := n.Exited() // of this life: the clock is its own
	busy := func() bool {
		if s.Taken.has(n.Name()) {
			return true
		}
		select {
		case <-over:
			return true
		case <-time.After(dying):
			return false
		}
	}
	h := &hand{node: n.Name(), of: len(s.Cluster.Nodes()), life: over, busy: busy}
	p, err := n.Process()
	if err == nil {
		h.move, err = p.WallClock()
	}
	switch {
	case err == nil:
		return h, nil
	case busy():
		return nil, nil
	}
	return nil, fmt.Errorf("%s: %w", n.Name(), err)
}

// correctClock undoes the jumps of a node's clock.
func (s *Scene) correctClock(n *rig.Node) error {
	offset := s.Taken.clocks.offset(hand{life: n.Exited()})
	if offset == 0 {
		return nil
	}
	h, err := s.hand(n)
	if h == nil {
		return err
	}
	s.Taken.clocks.add(*h, -offset)
	return h.move(-offset)
}

// dying is how long the end of a process may take to be seen.
const dying = 2 * time.Second

// moveHands has clocks jump, with together all to the same time. It is an error that one cannot be moved,
// unless others have the process in their hands.
func (s *Scene) moveHands(ctx context.Context, hands []hand, together bool) error {
	if len(hands) == 0 {
		return errNothing
	}
	target := ""
	for _, h := range hands {
		target = join(target, h.node)
	}
	s.begin(target, false)
	moved, common := 0, jumps[s.Rand.IntN(len(jumps))]
	for range 4 {
		for _, h := range hands {
			by := jumps[s.Rand.IntN(len(jumps))]
			if together {
				by = common - s.Taken.clocks.offset(h)
			}
			now, offset := s.History.Now(), s.Taken.clocks.add(h, by)
			s.History.Add(history.Record{
				Kind: history.ClockMoved, Node: h.node, TTL: max(0, offset), Token: int64(h.of), Call: now, Return: now,
			})
			err := h.move(by)
			switch {
			case err == nil:
				moved++
			case !h.busy():
				return fmt.Errorf("%s: %w", h.node, err)
			}
		}
		pause.For(ctx, s.Hold/4)
	}
	if moved == 0 {
		return s.nothing()
	}
	return nil
}
