package system

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// delayProxy is a TCP proxy that delays both directions. Timers add up to a millisecond to each.
type delayProxy struct {
	target string
	delay  atomic.Int64 // nanoseconds
	stop   context.CancelFunc
	work   sync.WaitGroup
}

// chunksInFlight limits the reads that one direction of a connection has not delivered yet.
const chunksInFlight = 4096

// chunk is the result of one read, and when to deliver it.
type chunk struct {
	data []byte
	due  time.Time
}

// startDelayProxy forwards the connections of an address to target.
func startDelayProxy(address, target string, delay time.Duration) (*delayProxy, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	p := &delayProxy{target: target, stop: stop}
	p.delay.Store(int64(delay))
	p.work.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			p.work.Go(func() { p.serve(ctx, conn) })
		}
	})
	return p, nil
}

// close closes all connections and waits for the proxy's goroutines.
func (p *delayProxy) close() {
	p.stop()
	p.work.Wait()
}

// serve forwards one connection until either side closes it.
func (p *delayProxy) serve(ctx context.Context, client net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = client.Close() })
	server, err := new(net.Dialer).DialContext(ctx, "tcp", p.target)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	for _, ends := range [][2]net.Conn{{client, server}, {server, client}} {
		chunks := make(chan chunk, chunksInFlight)
		p.work.Go(func() { p.read(ctx, ends[0], chunks) })
		p.work.Go(func() {
			defer cancel()
			deliver(ctx, chunks, ends[1])
		})
	}
	<-ctx.Done()
}

// read passes on what arrives. The end of the connection is an empty chunk, so it is delayed too.
func (p *delayProxy) read(ctx context.Context, from net.Conn, chunks chan<- chunk) {
	defer close(chunks)
	buffer := make([]byte, 64<<10)
	for err := error(nil); err == nil; {
		var n int
		n, err = from.Read(buffer)
		select {
		case chunks <- chunk{data: append([]byte(nil), buffer[:n]...), due: time.Now().Add(time.Duration(p.delay.Load()))}:
		case <-ctx.Done():
			return
		}
	}
}

func deliver(ctx context.Context, chunks <-chan chunk, to net.Conn) {
	for c := range chunks {
		if wait := time.Until(c.due); wait > 0 && !pause.For(ctx, wait) {
			return
		}
		if _, err := to.Write(c.data); err != nil {
			return
		}
	}
}
