package etcd

import (
	"context"
	"math"
	"time"

	"golang.org/x/net/http2"

	"github.com/conclavehq/conclave/rpc/internal/serving"
)

// refuseAfter is how long a node that is aside waits for the first request of a connection.
const refuseAfter = 500 * time.Millisecond

// leaveAfter sends a GOAWAY if a period ends because the node steps aside. The client then completes its
// calls, and closes the connection. grpc-go can only do this by stopping for good.
func (c *routedConn) leaveAfter(period context.Context) {
	c.release = context.AfterFunc(period, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.leaving = serving.Aside(period) != nil
		c.goAwayLocked()
	})
}

// goAwayLocked sends a GOAWAY that is due, if the connection is between two frames.
func (c *routedConn) goAwayLocked() {
	if c.leaving && c.greeted && c.written.filled == 0 && c.written.payload == 0 && !c.moved.Load() {
		c.leaving = false
		_ = http2.NewFramer(c.Conn, nil).WriteGoAway(math.MaxInt32, http2.ErrCodeNo, nil) // grpc-go notices a broken connection
	}
}

// refuse closes the connection, unless it begins with a request for the HTTP server. gRPC clients wait
// for the server's settings instead, so they fail to connect, and use their other endpoints.
func (c *routedConn) refuse() {
	c.acked = true // no settings are sent
	c.release = time.AfterFunc(refuseAfter, func() { _ = c.Conn.Close() }).Stop
	defer c.Close()
	for !c.moved.Load() && !c.readFrame() {
		c.pending.Reset()
	}
}
