package servertest

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
)

// echoServer returns the address of a server that sends back what it receives.
func echoServer(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(conn, conn) // the client notices a failure
			}()
		}
	}()
	return listener.Addr().String()
}

func echoed(conn net.Conn, text string) error {
	if _, err := io.WriteString(conn, text); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, len(text)))
	return err
}

func dialThrough(t *testing.T, b *conclave.Balancer) net.Conn {
	t.Helper()
	conn, err := b.DialContext(t.Context(), "tcp", "web:80")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// A connection outlives its instance's session: for DrainTimeout, and while there is no alternative.
func TestConnectionAfterExpiredSession(t *testing.T) {
	testtier.Slow(t)
	c := alone(t)
	s, lost := open(t, c), open(t, c, conclave.WithTTL(3*time.Second))
	instance := conclave.Instance{ID: "1", Address: echoServer(t)}
	register(t, lost, instance)
	patient, hasty := c.Balancer("web"), c.Balancer("web")
	patient.DrainTimeout, hasty.DrainTimeout = time.Hour, time.Nanosecond
	kept, dropped := dialThrough(t, patient), dialThrough(t, hasty)
	await := func(except ...string) {
		for _, b := range []*conclave.Balancer{patient, hasty} {
			testkit.Until(t, 30*time.Second, "the balancer knows", func() bool { _, err := b.Pick(t.Context(), except...); return err == nil })
		}
	}

	lost.Detach()
	for update, err := range c.WatchInstances(t.Context(), "web") {
		if testkit.Must(t, err); len(update.Instances) == 0 {
			break
		}
	}
	if err := errors.Join(echoed(kept, "ping"), echoed(dropped, "ping"), echoed(dialThrough(t, hasty), "ping")); err != nil {
		t.Fatalf("without any instance: %v", err)
	}
	other := register(t, s, conclave.Instance{ID: "2", Address: refusing})
	await("1")
	if err := echoed(kept, "ping"); err != nil {
		t.Errorf("within DrainTimeout: %v", err)
	}
	if err := echoed(dropped, "ping"); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after DrainTimeout: %v", err)
	}
	r := register(t, s, instance)
	await("2")
	if err := errors.Join(echoed(kept, "ping"), echoed(dropped, "ping")); err != nil {
		t.Errorf("after the instance has registered again: %v", err)
	}

	// An instance that is removed on purpose is given up even without an alternative.
	if err := errors.Join(other.Deregister(t.Context()), r.Deregister(t.Context())); err != nil {
		t.Fatal(err)
	}
	awaitUnused(t, hasty)
	if err := echoed(dropped, "ping"); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after deregistering: %v", err)
	}
}

func TestConnectionKeepsDeadlinesAndCloseWrite(t *testing.T) {
	const request = "GET / HTTP/1.1\r\n"
	c := alone(t)
	s, b := open(t, c), c.Balancer("web")
	first := register(t, s, conclave.Instance{ID: "1", Address: echoServer(t)})
	late, moved := dialThrough(t, b), dialThrough(t, b)
	next := echoServer(t)
	register(t, s, conclave.Instance{ID: "2", Address: next})
	if err := errors.Join(echoed(late, request), echoed(moved, request), first.Drain(t.Context())); err != nil {
		t.Fatal(err)
	}
	awaitUnused(t, b, "2")

	if err := errors.Join(late.SetWriteDeadline(time.Unix(1, 0)), moved.SetReadDeadline(time.Unix(1, 0))); err != nil {
		t.Fatal(err)
	}
	if err := echoed(late, request); !errors.Is(err, os.ErrDeadlineExceeded) || late.RemoteAddr().String() == next {
		t.Errorf("after the write deadline: %v, connected to %s", err, late.RemoteAddr())
	}
	if err := echoed(moved, request); !errors.Is(err, os.ErrDeadlineExceeded) || moved.RemoteAddr().String() != next {
		t.Errorf("after the read deadline: %v, connected to %s", err, moved.RemoteAddr())
	}
	if err := errors.Join(moved.SetDeadline(time.Now().Add(30*time.Second)), moved.(interface{ CloseWrite() error }).CloseWrite()); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(moved); string(got) != request || err != nil {
		t.Errorf("after CloseWrite: %q, %v", got, err)
	}
}

// Waiting for a connection of a full pool is no failure to connect.
func TestRequestWaitsForBusyPool(t *testing.T) {
	c := alone(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }))
	defer server.Close()
	register(t, open(t, c), conclave.Instance{ID: "1", Address: server.Listener.Addr().String()})
	base := &http.Transport{MaxConnsPerHost: 1}
	defer base.CloseIdleConnections()
	busy, err := (&http.Client{Transport: base}).Get(server.URL) // keeps the connection until its body is read
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Body.Close()

	b := c.Balancer("web")
	b.ConnectTimeout = time.Millisecond
	var attempts atomic.Int64
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(string) {
		if attempts.Add(1) == 5 { // the last one, whose limit is 16 ms
			time.AfterFunc(200*time.Millisecond, func() { _, _ = io.Copy(io.Discard, busy.Body) })
		}
	}})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://web/", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	res, err := b.Transport(base).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if got, err := io.ReadAll(res.Body); string(got) != "ok" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}
