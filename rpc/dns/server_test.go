package dns

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testport"
)

func (f *fixture) listen() string {
	address, err := f.server.Listen(f.t.Context(), net.ListenConfig{}, testport.Addresses(1)[0])
	testkit.Must(f.t, err)
	return address
}

func connect(t *testing.T, network, address string) *dns.Conn {
	conn, err := dns.Dial(network, address)
	testkit.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	testkit.Must(t, conn.SetDeadline(time.Now().Add(tcpTimeout/2)))
	return conn
}

func wantAnswer(t *testing.T, conn *dns.Conn) {
	t.Helper()
	testkit.Must(t, conn.WriteMsg(question(webA)))
	response, err := conn.ReadMsg()
	testkit.Must(t, err)
	if got := summary(response); got != "NOERROR, 10.0.0.1" {
		t.Error("got", got)
	}
}

func wantClosed(t *testing.T, conn *dns.Conn) {
	t.Helper()
	if _, err := conn.ReadMsg(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the connection is still open: %v", err)
	}
}

func TestTransports(t *testing.T) {
	f := populated(t)
	address := f.listen()
	udp := connect(t, "udp", address)
	for _, junk := range [][]byte{{}, {1, 2, 3}} {
		_, err := udp.Conn.Write(junk)
		testkit.Must(t, err)
	}
	wantAnswer(t, udp)

	tcp := connect(t, "tcp", address)
	wantAnswer(t, tcp)
	wantAnswer(t, tcp)
	for _, junk := range [][]byte{{0, 0}, {0xff, 0xff}} {
		conn := connect(t, "tcp", address)
		_, err := conn.Conn.Write(junk)
		testkit.Must(t, err)
		wantClosed(t, conn)
	}

	f.server.Close()
	wantClosed(t, tcp)
}

func TestIdleConnectionsDoNotLockOutClients(t *testing.T) {
	f := populated(t)
	address := f.listen()
	oldest := connect(t, "tcp", address)
	for range maxConnections {
		connect(t, "tcp", address)
	}
	wantAnswer(t, connect(t, "tcp", address))
	wantClosed(t, oldest)
	if open := f.server.conns.Len(); open > maxConnections {
		t.Errorf("%d connections are open", open)
	}
}

// If only the UDP port is in use, Listen fails and releases the TCP port.
func TestPortInUse(t *testing.T) {
	address := testport.Addresses(1)[0]
	taken, err := net.ListenPacket("udp", address)
	testkit.Must(t, err)
	f := detached(t, Config{})
	if _, err := f.server.Listen(t.Context(), net.ListenConfig{}, address); err == nil {
		t.Fatal("Listen succeeded")
	}
	testkit.Must(t, taken.Close())
	_, err = f.server.Listen(t.Context(), net.ListenConfig{}, address)
	testkit.Must(t, err)
}
