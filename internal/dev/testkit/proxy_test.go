package testkit

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// echo answers each line with itself, until the caller has ended.
func echo(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
	return l.Addr().String()
}

func dial(t *testing.T, r *Proxy) (net.Conn, *bufio.Reader) {
	t.Helper()
	conn, err := net.Dial("tcp", r.Address().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	return conn, bufio.NewReader(conn)
}

func says(t *testing.T, in *bufio.Reader, want string) {
	t.Helper()
	if line, err := in.ReadString('\n'); err != nil || line != want {
		t.Errorf("heard %q, %v; want %q", line, err, want)
	}
}

// Nothing passes a proxy that is cut, on old connections or new ones, and all of it comes
// when it is healed.
func TestCut(t *testing.T) {
	r := StartProxy(t, echo(t))
	conn, in := dial(t, r)
	_, _ = io.WriteString(conn, "before\n")
	says(t, in, "before\n")

	r.Cut()
	r.Cut()
	late, lateIn := dial(t, r)
	for c, reader := range map[net.Conn]*bufio.Reader{conn: in, late: lateIn} {
		_, _ = io.WriteString(c, "meanwhile\n")
		_ = c.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
		if line, err := reader.ReadString('\n'); !errors.Is(err, os.ErrDeadlineExceeded) || line != "" {
			t.Errorf("through a cut network came %q, %v", line, err)
		}
		_ = c.SetReadDeadline(time.Now().Add(time.Minute))
	}
	r.Heal()
	r.Heal()
	says(t, in, "meanwhile\n")
	says(t, lateIn, "meanwhile\n")

	_ = conn.(*net.TCPConn).CloseWrite()
	if _, err := in.ReadByte(); err != io.EOF {
		t.Errorf("after the end: %v", err)
	}
}
