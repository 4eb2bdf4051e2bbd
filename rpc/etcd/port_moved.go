package etcd

import (
	"crypto/tls"
	"net"

	"golang.org/x/net/http2"
)

// movedConn is an HTTP/2 connection that grpc-go opened and the HTTP server continues. The
// HTTP server repeats the exchange of settings. An unexpected acknowledgment is a protocol
// error, so movedConn removes the surplus ones in both directions.
type movedConn struct {
	net.Conn
	pending []byte // read from the client, not yet by the HTTP server
	in, out ackFilter
}

// Read replays the client's opening frames, and then reads from the connection.
func (c *movedConn) Read(p []byte) (int, error) {
	for len(c.pending) == 0 {
		n, err := c.Conn.Read(p)
		if n == 0 || c.in.done() {
			return n, err
		}
		c.pending = c.in.apply(p[:n]) // the next read repeats an error
	}
	n := copy(p, c.pending)
	c.pending = c.pending[n:]
	return n, nil
}

// Write implements net.Conn.
func (c *movedConn) Write(p []byte) (int, error) {
	if c.out.done() {
		return c.Conn.Write(p)
	}
	if _, err := c.Conn.Write(c.out.apply(p)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// NetConn returns the wrapped connection.
func (c *movedConn) NetConn() net.Conn { return c.Conn }

// TLSState returns the state for rpc.HTTPServer, or nil without TLS. It must not be called
// ConnectionState: net/http serves only HTTP/1.1 on a wrapper with that method.
func (c *movedConn) TLSState() *tls.ConnectionState {
	if secured, ok := c.Conn.(*tls.Conn); ok {
		return new(secured.ConnectionState())
	}
	return nil
}

// ackFilter removes the first surplus acknowledgments of settings from a stream of frames.
type ackFilter struct {
	surplus int
	frames  frameFilter
}

// done reports whether the rest of the stream can bypass the filter.
func (f *ackFilter) done() bool { return f.surplus == 0 && f.frames.filled == 0 }

func (f *ackFilter) apply(p []byte) []byte {
	return f.frames.filter(p, func(header frameHeader) bool {
		if f.surplus == 0 || !header.acknowledges(http2.FrameSettings) || header.length() != 0 {
			return true
		}
		f.surplus--
		return false
	})
}

// frameHeader is the header of an HTTP/2 frame (RFC 9113, section 4.1).
type frameHeader [9]byte

func (h frameHeader) length() int { return int(h[0])<<16 | int(h[1])<<8 | int(h[2]) }

// acknowledges reports whether the frame acknowledges settings or a ping, which share the flag.
func (h frameHeader) acknowledges(kind http2.FrameType) bool {
	return http2.FrameType(h[3]) == kind && http2.Flags(h[4]).Has(http2.FlagSettingsAck)
}

// frameFilter finds the frames in a stream that arrives in arbitrary pieces.
type frameFilter struct {
	header  frameHeader
	filled  int // bytes of an incomplete header, which are held back
	payload int // bytes left of the current frame
	keeping bool
}

// filter returns the bytes of the next piece that belong to frames for which keep is true.
func (f *frameFilter) filter(p []byte, keep func(frameHeader) bool) (kept []byte) {
	for len(p) > 0 {
		if n := min(f.payload, len(p)); n > 0 {
			if f.keeping {
				kept = append(kept, p[:n]...)
			}
			p, f.payload = p[n:], f.payload-n
			continue
		}
		n := copy(f.header[f.filled:], p)
		if p, f.filled = p[n:], f.filled+n; f.filled == len(f.header) {
			f.filled, f.payload, f.keeping = 0, f.header.length(), keep(f.header)
			if f.keeping {
				kept = append(kept, f.header[:]...)
			}
		}
	}
	return kept
}
