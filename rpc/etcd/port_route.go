package etcd

import (
	"bytes"
	"context"
	"io"
	"math"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/conclavehq/conclave/rpc/internal/serving"
)

const (
	// maxOpeningBytes limits a frame or header block that routedConn buffers, and the frames
	// that it keeps for replay. A connection that exceeds it stays with grpc-go.
	maxOpeningBytes = 2 * maxHeaderBytes
	// The protocol's initial values, which grpc-go does not change.
	initialTableBytes = 4 << 10
	initialFrameBytes = 16 << 10
)

// routedConn is an HTTP/2 connection that is routed by its first request.
//
// gRPC clients wait for the server's settings before they send a request, and may then stay
// idle for hours. So grpc-go serves every connection from its first byte. If the first request
// is not for grpc-go, it reads EOF instead, and the connection moves to the HTTP server.
type routedConn struct {
	net.Conn
	move         func(net.Conn)
	stays, moved atomic.Bool
	release      func() bool // undoes leaveAfter

	// Used only by Read:
	framer  *http2.Framer    // nil until the preface is read
	limit   io.LimitedReader // the framer's source
	pending bytes.Buffer     // read from the client, not yet by grpc-go
	replay  []byte           // the preface and the frames that set connection state
	acked   bool             // the client has acknowledged grpc-go's settings

	mu       sync.Mutex // protects the fields below, and orders writes before the move
	written  frameFilter
	acksSent int    // settings of the client that grpc-go has acknowledged
	ping     []byte // the client's last ping, until grpc-go has acknowledged it
	greeted  bool   // grpc-go has written its settings
	leaving  bool   // a GOAWAY is due
}

// Read passes frames to grpc-go one at a time until the connection is routed.
func (c *routedConn) Read(p []byte) (int, error) {
	if c.pending.Len() == 0 && !c.stays.Load() && !c.moved.Load() {
		if stays := c.readFrame(); stays {
			c.framer, c.replay = nil, nil
			c.stays.Store(true)
		}
	}
	switch {
	case c.moved.Load():
		return 0, io.EOF
	case c.pending.Len() > 0:
		return c.pending.Read(p)
	}
	return c.Conn.Read(p)
}

// readFrame reads the preface or one frame into pending, and reports whether the connection
// stays with grpc-go. It does after any error, which grpc-go then encounters and handles.
func (c *routedConn) readFrame() (stays bool) {
	c.limit = io.LimitedReader{R: io.TeeReader(c.Conn, &c.pending), N: maxOpeningBytes}
	if c.framer == nil {
		c.framer = http2.NewFramer(nil, &c.limit)
		c.framer.SetMaxReadFrameSize(initialFrameBytes)
		c.framer.MaxHeaderListSize = maxHeaderBytes
		c.framer.ReadMetaHeaders = hpack.NewDecoder(initialTableBytes, nil)
		c.replay = make([]byte, len(http2.ClientPreface))
		_, err := io.ReadFull(&c.limit, c.replay)
		return err != nil
	}
	frame, err := c.framer.ReadFrame()
	if err != nil {
		return true
	}
	switch frame := frame.(type) {
	case *http2.MetaHeadersFrame:
		if forGRPC(frame) {
			return true
		}
		c.move(c.detach())
		return false
	case *http2.SettingsFrame:
		if frame.IsAck() {
			c.acked = true
		} else {
			c.replay = append(c.replay, c.pending.Bytes()...)
		}
	case *http2.WindowUpdateFrame:
		c.replay = append(c.replay, c.pending.Bytes()...)
	case *http2.PingFrame:
		if !frame.IsAck() {
			c.mu.Lock()
			c.ping = bytes.Clone(c.pending.Bytes())
			c.mu.Unlock()
		}
	}
	return len(c.replay) > maxOpeningBytes
}

// forGRPC reports whether a request uses gRPC (not gRPC-Web) outside the native API.
func forGRPC(request *http2.MetaHeadersFrame) bool {
	if strings.HasPrefix(request.PseudoValue("path"), "/"+nativePackage+".") {
		return false
	}
	for _, field := range request.RegularFields() {
		if field.Name == "content-type" {
			rest, ok := strings.CutPrefix(field.Value, "application/grpc")
			return ok && !strings.HasPrefix(rest, "-")
		}
	}
	return request.Truncated
}

// detach takes the connection from grpc-go, and returns it as the HTTP server must see it.
func (c *routedConn) detach() net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.moved.Store(true)
	moved := &movedConn{Conn: c.Conn, pending: append(append(c.replay, c.ping...), c.pending.Bytes()...)}
	moved.out.surplus = c.acksSent
	if !c.acked {
		moved.in.surplus = 1
	}
	return moved
}

// Write tracks where grpc-go's frames end, and what it has acknowledged.
func (c *routedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.moved.Load() {
		return 0, net.ErrClosed
	}
	c.written.filter(p, func(header frameHeader) bool {
		switch {
		case header.acknowledges(http2.FrameSettings):
			c.acksSent++
		case header.acknowledges(http2.FramePing):
			c.ping = nil
		}
		return false
	})
	c.greeted = true
	defer c.goAwayLocked()
	return c.Conn.Write(p)
}

// Close closes the connection unless it has moved.
func (c *routedConn) Close() error {
	if c.release(); c.moved.Load() {
		return nil
	}
	return c.Conn.Close()
}

// refuseAfter is how long a node that is aside waits for the first request of a connection.
const refuseAfter = 500 * time.Millisecond

// leaveAfter sends a GOAWAY if a period ends because the node steps aside. The client then completes its
// calls, and closes the connection. grpc-go can only do this by stopping permanently.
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
