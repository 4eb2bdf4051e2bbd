package etcd_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// byteWriter splits every write into single bytes.
type byteWriter struct{ io.Writer }

func (w byteWriter) Write(p []byte) (int, error) {
	for i := range p {
		if _, err := w.Writer.Write(p[i : i+1]); err != nil {
			return i, err
		}
	}
	return len(p), nil
}

// frameClient is an HTTP/2 client that counts what the server acknowledges.
type frameClient struct {
	*http2.Framer
	t                      *testing.T
	stream                 uint32
	settings, pings, pages int
}

// request sends a GET whose headers span two frames.
func (c *frameClient) request() {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, field := range [][2]string{{":method", "GET"}, {":scheme", "http"}, {":authority", "x"}, {":path", "/"}} {
		testkit.Must(c.t, encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}))
	}
	testkit.Must(c.t, c.WriteHeaders(http2.HeadersFrameParam{StreamID: c.stream, BlockFragment: block.Next(2), EndStream: true}))
	testkit.Must(c.t, c.WriteContinuation(c.stream, true, block.Bytes()))
	c.stream += 2
}

// await reads until a counter increases.
func (c *frameClient) await(counter *int) {
	for before := *counter; *counter == before; {
		frame, err := c.ReadFrame()
		testkit.Must(c.t, err)
		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			if frame.IsAck() {
				c.settings++
			} else {
				testkit.Must(c.t, c.WriteSettingsAck())
			}
		case *http2.PingFrame:
			c.pings++
		case *http2.DataFrame:
			c.pages += strings.Count(string(frame.Data()), "page")
		case *http2.GoAwayFrame:
			c.t.Fatalf("GOAWAY: %v", frame.ErrCode)
		}
	}
}

// A connection that moves from grpc-go to the HTTP server remains one valid HTTP/2 connection,
// whether or not the client completes the handshake before its first request.
func TestMovedConnectionAcknowledgesEverythingOnce(t *testing.T) {
	p := servePort(t, newSite(t))
	for i := range 100 {
		waits, splits := i&1 != 0, i&2 != 0
		conn := p.dial(t)
		var out io.Writer = conn
		if splits {
			out = byteWriter{conn}
		}
		c := &frameClient{Framer: http2.NewFramer(out, conn), t: t, stream: 1}
		_, err := io.WriteString(out, http2.ClientPreface)
		testkit.Must(c.t, err)
		testkit.Must(c.t, c.WriteSettings())
		testkit.Must(c.t, c.WritePing(false, [8]byte{1}))
		if waits {
			c.await(&c.pings)
		}
		for range 3 {
			c.request()
			c.await(&c.pages)
		}
		testkit.Must(c.t, c.WriteSettings())
		c.await(&c.settings)
		if c.settings != 2 || c.pings != 1 {
			t.Fatalf("waits %v, splits %v: %d settings and %d pings acknowledged, want 2 and 1", waits, splits, c.settings, c.pings)
		}
	}
}
