package cluster

import (
	"context"
	"sync"
)

// lifecycle has the two stages of a stop, and the goroutines that run the components.
type lifecycle struct {
	// stopping is done when the node begins to reject calls.
	stopping    context.Context
	rejectCalls context.CancelFunc
	// running is done when the goroutines must end, and work counts them.
	running context.Context
	endWork context.CancelFunc
	work    sync.WaitGroup

	fatalOnce, stopOnce sync.Once
}

func (l *lifecycle) begin() {
	l.stopping, l.rejectCalls = context.WithCancel(context.Background())
	l.running, l.endWork = context.WithCancel(context.Background())
}

// run calls each function in a goroutine.
func (l *lifecycle) run(components ...func(context.Context)) {
	for _, run := range components {
		l.work.Go(func() { run(l.running) })
	}
}

// Stop transfers the leadership of this node's shards and closes everything. Calls
// return ErrStopped meanwhile. Stop returns when all goroutines have ended.
func (c *Cluster) Stop(ctx context.Context) error {
	c.life.stopOnce.Do(func() {
		c.life.rejectCalls()
		c.leadership.ResignAll(ctx)
		c.router.Drain(ctx)
		c.close()
	})
	return nil
}

// Kill closes everything without notifying other nodes, as if the process had been killed.
func (c *Cluster) Kill() {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	c.port.CloseHTTP() // before calls get a response
	_ = c.Stop(now)
}

// close undoes start, however far that got.
func (c *Cluster) close() {
	c.life.rejectCalls()
	c.disassemble(func() { c.port.CloseHTTP() })
	if c.port != nil {
		c.port.Close()
	} else {
		c.cfg.closeListeners()
	}
	if c.unlock != nil {
		c.unlock()
	}
}

// disassemble stops and closes the components, if they exist. It calls endCalls before it closes the replicas.
func (c *Cluster) disassemble(endCalls func()) {
	c.life.endWork()
	if c.replicas == nil {
		return
	}
	c.cfg.Clock.leave(c.replicas)
	c.replicas.StopProposals()
	c.life.work.Wait()
	c.peers.Wait()
	endCalls()
	c.replicas.Close()
	c.journal.Close()
	c.client.Close()
}
