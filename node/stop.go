package node

import (
	"context"
	"errors"
	"net/http"
	"sync"
)

// Stop ends streams and waits with a clear code, lets short calls finish, transfers
// leadership and closes everything. It returns when all goroutines have ended.
func (n *Node) Stop(ctx context.Context) error {
	n.stopOnce.Do(func() {
		ctx, cancel := context.WithTimeout(ctx, stopTimeout)
		defer cancel()
		n.stopErr = n.stop(ctx)
	})
	return n.stopErr
}

// Kill is Stop without a word to clients or other nodes, as if the process had been killed.
func (n *Node) Kill() {
	n.stopOnce.Do(func() {
		now, cancel := context.WithTimeout(context.Background(), 0)
		defer cancel()
		_ = n.api.Shutdown(now) // so that the presence streams that end now are not reported
		_ = n.http.Close()
		_ = n.api.Shutdown(now) // before Drain would say farewell
		n.cluster.Kill()
		_ = n.stop(now)
	})
}

func (n *Node) stop(ctx context.Context) error {
	n.dns.close()
	n.api.Drain()
	n.etcd.drain()
	err := errors.Join(n.shutdown(ctx), n.cluster.Stop(ctx))
	n.etcd.api.Close()
	n.rights.close()
	n.serving.Wait()
	n.buffers.close()
	return err
}

// shutdown ends the client port and the debug port.
func (n *Node) shutdown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	n.debug.end()
	var etcd sync.WaitGroup
	etcd.Go(func() { n.etcd.api.Shutdown(ctx) })
	defer etcd.Wait()
	err := closePort(ctx, n.http)
	if late := n.api.Shutdown(ctx); !errors.Is(late, context.DeadlineExceeded) {
		err = errors.Join(err, late)
	}
	return errors.Join(err, closePort(ctx, n.debug.http), closePort(ctx, n.monitor.http))
}

// closePort closes a port: gracefully until ctx is done, then at once.
func closePort(ctx context.Context, port *http.Server) error {
	err := port.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = port.Close()
	}
	return err
}
