package listener_test

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/net/listener"
)

func open(conn net.Conn) bool {
	_ = conn.SetReadDeadline(time.Now().Add(-time.Second))
	_, err := conn.Read(make([]byte, 1))
	return !errors.Is(err, io.ErrClosedPipe)
}

// The newest connection pushes out the oldest, but none that has left.
func TestTheOldestGoes(t *testing.T) {
	l := listener.NewPending(2)
	var conns []net.Conn
	var leaves []func()
	for i := range 4 {
		conn, other := net.Pipe()
		defer func() { _ = other.Close() }()
		leave, pushed := l.Add(conn)
		if pushed != (i == 3) {
			t.Errorf("connection %d pushed another out: %v", i, pushed)
		}
		conns, leaves = append(conns, conn), append(leaves, leave)
		if i == 0 {
			leave()
			leave()
		}
	}
	for i, want := range []bool{true, false, true, true} {
		if got := open(conns[i]); got != want {
			t.Errorf("connection %d is open: %v", i, got)
		}
	}
	leaves[1]() // it was pushed out already
	if l.Len() != 2 {
		t.Errorf("%d are in", l.Len())
	}
}

// A limit of 0 allows one connection.
func TestRoomForOne(t *testing.T) {
	for _, l := range []*listener.Pending{listener.NewPending(0), listener.NewPending(-1), {}} {
		for i := range 3 {
			conn, other := net.Pipe()
			defer func() { _ = other.Close() }()
			if _, pushed := l.Add(conn); pushed != (i > 0) || l.Len() != 1 {
				t.Errorf("connection %d pushed another out: %v; %d are in", i, pushed, l.Len())
			}
		}
	}
}

// slow is a connection whose Close blocks until it is released.
type slow struct {
	net.Conn
	closing, let chan struct{}
}

func (s slow) Close() error {
	close(s.closing)
	<-s.let
	return nil
}

// A connection that is slow to close does not block others.
func TestSlowToClose(t *testing.T) {
	l := listener.NewPending(1)
	s := slow{closing: make(chan struct{}), let: make(chan struct{})}
	leave, _ := l.Add(s)
	entered := make(chan struct{})
	go func() {
		l.Add(slow{closing: make(chan struct{})})
		close(entered)
	}()
	<-s.closing
	leave() // does not wait
	if l.Len() != 1 {
		t.Errorf("%d are in", l.Len())
	}
	close(s.let)
	<-entered
}
