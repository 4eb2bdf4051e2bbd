package transport

import (
	"crypto/tls"
	"net"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/net/rawtcp"
)

func TestTuneReachesTheSocketOfAWrappedConnection(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	conn, err := net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()

	tune(tls.Client(rawtcp.Wrap(conn), &tls.Config{MinVersion: tls.VersionTLS13}))

	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	err = raw.Control(func(fd uintptr) {
		for option, want := range map[int]int{tcpUserTimeout: int(unackedTimeout.Milliseconds()), syscall.TCP_KEEPCNT: keepAlive.Count} {
			if got, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, option); err != nil || got != want {
				t.Errorf("option %d is %d (%v), want %d", option, got, err, want)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
