package listener

import (
	"crypto/tls"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// scripted is a connection whose reads and writes have one result.
type scripted struct {
	net.Conn
	n   int
	err error
}

func (c *scripted) Read([]byte) (int, error)  { return c.n, c.err }
func (c *scripted) Write([]byte) (int, error) { return c.n, c.err }

func TestTrackedTellsACloseFromATimeout(t *testing.T) {
	type step struct {
		write bool
		n     int
		err   error
	}
	for name, c := range map[string]struct {
		steps []step
		want  bool
	}{
		"FIN":                 {[]step{{err: io.EOF}}, true},
		"reset":               {[]step{{err: os.NewSyscallError("read", syscall.ECONNRESET)}}, true},
		"broken pipe":         {[]step{{write: true, err: syscall.EPIPE}}, true},
		"TLS alert":           {[]step{{n: 24}, {err: net.ErrClosed}}, true},
		"interrupted earlier": {[]step{{err: os.ErrDeadlineExceeded}, {err: io.EOF}}, true},
		"ping timeout":        {[]step{{write: true, n: 17}, {err: net.ErrClosed}}, false},
		"keepalive":           {[]step{{err: syscall.ETIMEDOUT}, {write: true, err: syscall.EPIPE}}, false},
		"no route":            {[]step{{write: true, err: syscall.EHOSTUNREACH}, {err: io.EOF}}, false},
		"write timeout":       {[]step{{n: 1}, {write: true, err: os.ErrDeadlineExceeded}}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			under := &scripted{}
			conn := TrackedUnder(tls.Server(Track(under), nil))
			<-time.After(25 * time.Second)
			for _, s := range c.steps {
				transfer := conn.Read
				if under.n, under.err = s.n, s.err; s.write {
					transfer = conn.Write
				}
				if n, err := transfer(nil); n != s.n || err != s.err {
					t.Errorf("%s: got %d, %v", name, n, err)
				}
			}
			if got := conn.EndedByPeer(); got != c.want {
				t.Errorf("%s: ended by the peer: %t", name, got)
			}
		})
	}
	if TrackedUnder(&scripted{}).EndedByPeer() {
		t.Error("a connection that is not tracked was ended by its peer")
	}
}
