package rawtcp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"
)

// pair returns the ends of a new connection.
func pair(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err == nil {
		far, err = l.AcceptTCP()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return near, far
}

// The writes exceed the socket's buffers, so some are partial and wait.
func TestBytesArriveInOrder(t *testing.T) {
	near, far := pair(t)
	if err := near.SetWriteBuffer(256 << 10); err != nil {
		t.Fatal(err)
	}
	sent := make([]byte, 8<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	written := make(chan error, 1)
	go func() {
		conn, sizes := Wrap(near), []int{0, 1, 4096, 128 << 10, 128<<10 + 1, 1 << 20}
		var err error
		for i, rest := 0, sent; len(rest) > 0 && err == nil; i++ {
			size := min(sizes[i%len(sizes)], len(rest))
			var n int
			if n, err = conn.Write(rest[:size]); err == nil && n != size {
				err = io.ErrShortWrite
			}
			rest = rest[size:]
		}
		written <- errors.Join(err, conn.(interface{ CloseWrite() error }).CloseWrite())
	}()
	got, err := io.ReadAll(Wrap(far))
	if err := errors.Join(err, <-written); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes arrived, or in another order: %v", len(got), len(sent), err)
	}
}

// net/http and gRPC examine the types and fields of errors.
func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	read := func(conn net.Conn) error {
		_, err := conn.Read(make([]byte, 1))
		return err
	}
	write := func(conn net.Conn) (err error) {
		for err == nil {
			_, err = conn.Write(make([]byte, 64<<10))
		}
		return err
	}
	for name, provoke := range map[string]func(conn net.Conn, far *net.TCPConn) error{
		"closed":        func(conn net.Conn, _ *net.TCPConn) error { return conn.Close() },
		"past deadline": func(conn net.Conn, _ *net.TCPConn) error { return conn.SetDeadline(time.Unix(1, 0)) },
		"reset":         func(_ net.Conn, far *net.TCPConn) error { return errors.Join(far.SetLinger(0), far.Close()) },
		"timeout": func(conn net.Conn, _ *net.TCPConn) error {
			return conn.SetDeadline(time.Now().Add(20 * time.Millisecond))
		},
		"closed in call": func(conn net.Conn, _ *net.TCPConn) error {
			time.AfterFunc(20*time.Millisecond, func() { _ = conn.Close() })
			return nil
		},
	} {
		for op, use := range map[string]func(net.Conn) error{"read": read, "write": write} {
			describe := func(wrap func(net.Conn) net.Conn) string {
				near, far := pair(t)
				conn := wrap(near)
				if err := provoke(conn, far); err != nil {
					t.Fatal(err)
				}
				failed, ok := errors.AsType[*net.OpError](use(conn))
				if !ok || failed.Source != near.LocalAddr() || failed.Addr != near.RemoteAddr() {
					t.Fatalf("%s, %s: got %#v", name, op, failed)
				}
				return fmt.Sprintf("%s %s: %T %v, timeout %t", failed.Op, failed.Net, failed.Err, failed.Err, os.IsTimeout(failed))
			}
			if got, want := describe(Wrap), describe(func(conn net.Conn) net.Conn { return conn }); got != want {
				t.Errorf("%s, %s: got %q, want %q", name, op, got, want)
			}
		}
	}
}

func TestOtherConnectionsAreNotWrapped(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	if Wrap(near) != near || Wrap(nil) != nil {
		t.Error("a connection other than TCP was wrapped")
	}
}
