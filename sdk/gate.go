package conclave

import "context"

// Gate blocks its waiters until it is opened. It is stored as the counter with the same name: 0 is
// closed and 1 or more is open, so a new gate is closed. To wait for it, use Session.WaitForGate.
type Gate struct{ counter *Counter }

// Gate returns a handle for the named gate, without contacting the cluster.
func (c *Client) Gate(name string) *Gate { return &Gate{c.Counter(name)} }

// Open opens the gate and releases all waiters.
func (g *Gate) Open(ctx context.Context) error {
	_, err := g.counter.Set(ctx, 1)
	return err
}

// Close closes the gate, so that later calls of Session.WaitForGate block.
func (g *Gate) Close(ctx context.Context) error {
	_, err := g.counter.Set(ctx, 0)
	return err
}

// WaitForGate waits until a gate is open.
func (s *Session) WaitForGate(ctx context.Context, name string) error {
	_, err := s.WaitForCounter(ctx, name, 1)
	return err
}
