//go:build linux && amd64

package cases

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/sim/world"
)

// With a long TTL, the drift of a client's clock exceeds the usual margin of one second. Promise T5.
func TestSlowClockWithLongTTL(t *testing.T) {
	simulate(t, rig.Config{Nodes: 1}, func(c *cluster) {
		n, host, held, lost := c.Nodes()[0], c.world.NewHost(), make(chan error), false
		host.Start(world.Program{Drift: -9900, Main: func(ctx context.Context) int {
			var hold *conclave.Hold
			session, err := c.at(n).NewSession(ctx, conclave.WithTTL(5*time.Minute))
			if err == nil {
				hold, err = session.Mutex("m").Lock(ctx)
			}
			if held <- err; err == nil {
				<-hold.Context().Done()
				lost = true
			}
			return 0
		}})
		c.must(<-held)
		host.SetLink(c.backend.Host(n.Name()), world.Link{Cut: true})
		session, err := c.client.NewSession(c.ctx)
		c.must(err)
		_, err = session.Mutex("m").Lock(c.ctx)
		if c.must(err); !lost {
			t.Error("the lock has two holders")
		}
	})
}

// A session with many holds ends in steps, which continue after a power loss of all nodes.
func TestCleanupSurvivesPowerLoss(t *testing.T) {
	const workers, each = 100, 50
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		lockAll := func() *conclave.Session {
			session, err := c.client.NewSession(c.ctx)
			c.must(err)
			ctx, cancel := context.WithTimeout(c.ctx, 5*time.Second)
			defer cancel()
			var locking sync.WaitGroup
			for i := range workers {
				locking.Go(func() {
					for j := range each {
						if _, err := session.Mutex(fmt.Sprint(i, "/", j)).Lock(ctx); err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			locking.Wait()
			return session
		}
		c.must(lockAll().Close(c.ctx))
		for _, n := range c.Nodes() {
			c.must(n.Disk().PowerLoss())
			<-n.Exited()
		}
		c.start(c.Nodes()...)
		lockAll()
	})
}
