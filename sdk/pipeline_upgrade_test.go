package conclave

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/connection/connectiontest"
)

// consent upgrades connections and lets a test serve them, then closes them.
func consent(t *testing.T, serve func(conn *wire.Conn) error) func(http.ResponseWriter, *http.Request) {
	return func(w http.ResponseWriter, r *http.Request) {
		conn, in, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = conn.Close() }()
		if r.Header.Get("Upgrade") != wire.Protocol || r.Header.Get("Connection") != "Upgrade" || r.Method != http.MethodGet {
			t.Errorf("%s with %v", r.Method, r.Header)
		}
		if _, err := fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", wire.Protocol); err != nil {
			return
		}
		_ = serve(wire.NewConn(conn, in.Reader, 64<<20, time.Minute))
	}
}

// Calls use a separate connection if the node agrees to upgrade it.
func TestUpgradedPipeline(t *testing.T) {
	pipe := &fakePipe{upgrade: consent(t, connectiontest.Serve)}
	c := dial(t, []string{servePipe(t, pipe, &fakeNode{}, true)})
	var callers sync.WaitGroup
	var mu sync.Mutex
	seen := map[Revision]bool{}
	for range 50 {
		callers.Go(func() {
			for range 20 {
				revision, err := c.Put(t.Context(), "a", "b")
				if err != nil {
					t.Error(err)
				}
				mu.Lock()
				seen[revision] = true
				mu.Unlock()
			}
		})
	}
	callers.Wait()
	if len(seen) != 50*20 || pipe.asked.Load() != 1 || pipe.opened.Load() != 0 {
		t.Errorf("%d answers, %d connections, %d streams", len(seen), pipe.asked.Load(), pipe.opened.Load())
	}
}

// hangUp closes a connection without an answer.
func hangUp(w http.ResponseWriter, _ *http.Request) {
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		_ = conn.Close()
	}
}

// If the connection cannot be upgraded, calls use a Connect stream, and if that
// does not work either, they are separate requests. The client finds out each
// once.
func TestUpgradeIsRefused(t *testing.T) {
	status := func(code int) func(http.ResponseWriter, *http.Request) {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	raw := func(answer string) func(http.ResponseWriter, *http.Request) {
		return func(w http.ResponseWriter, _ *http.Request) {
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_, _ = io.WriteString(conn, answer)
				_ = conn.Close()
			}
		}
	}
	for name, upgrade := range map[string]func(http.ResponseWriter, *http.Request){
		"no upgrade":        nil,
		"not found":         status(http.StatusNotFound),
		"a proxy's error":   status(http.StatusBadGateway),
		"success":           status(http.StatusOK),
		"another protocol":  raw("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"),
		"something else":    raw("220 mail.example ESMTP\r\n"),
		"nothing":           hangUp,
		"half of an answer": raw("HTTP/1.1 101 Swi"),
	} {
		for _, http2 := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, HTTP/2 is %v", name, http2), func(t *testing.T) {
				pipe := &fakePipe{serve: echoing, upgrade: upgrade}
				node := &fakeNode{put: func(req *conclavev1.PutRequest) (*conclavev1.PutResponse, error) {
					return &conclavev1.PutResponse{Revision: int64(req.GetRequestId().GetSequence())}, nil
				}}
				c := dial(t, []string{servePipe(t, pipe, node, http2)})
				for want := range Revision(5) {
					if revision, err := c.Put(t.Context(), "a", "b"); err != nil || revision != want+1 {
						t.Fatalf("revision %d, %v", revision, err)
					}
				}
				streams := int64(0)
				if http2 {
					streams = 1
				}
				if pipe.asked.Load() != 1 || pipe.opened.Load() != streams {
					t.Errorf("asked %d times, %d streams", pipe.asked.Load(), pipe.opened.Load())
				}
			})
		}
	}
}

// A call whose connection breaks is sent again with the same request ID.
//
// Promise D5
func TestUpgradedPipelineBreaks(t *testing.T) {
	for name, end := range map[string]func(conn *wire.Conn) error{
		"cut": func(*wire.Conn) error { return nil },
		"stopping": func(conn *wire.Conn) error {
			return connectiontest.End(conn, conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN)
		},
		"confused": func(conn *wire.Conn) error {
			return connectiontest.End(conn, conclavev1.ErrorReason_ERROR_REASON_TOO_LARGE)
		},
		"garbled": func(conn *wire.Conn) error {
			return conn.SendAfter([]byte("HTTP/1.1 502\r\n\r\n"), &conclavev1.PipelineResponse{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			var mu sync.Mutex
			var ids []string
			pipe := &fakePipe{}
			pipe.upgrade = consent(t, func(conn *wire.Conn) error {
				if pipe.asked.Load() == 4 {
					return connectiontest.Serve(conn)
				}
				var request conclavev1.PipelineRequest
				if err := errors.Join(connectiontest.Greet(conn), conn.Receive(&request)); err != nil {
					return err
				}
				var req conclavev1.PutRequest
				if err := proto.Unmarshal(request.GetCalls()[0].GetRequest(), &req); err != nil {
					return err
				}
				mu.Lock()
				ids = append(ids, req.GetRequestId().String())
				mu.Unlock()
				return end(conn)
			})
			c := dial(t, []string{servePipe(t, pipe, &fakeNode{}, true)})
			if revision, err := c.Put(t.Context(), "a", "b"); err != nil || revision != 1 {
				t.Fatalf("revision %d, %v", revision, err)
			}
			mu.Lock()
			defer mu.Unlock()
			if len(ids) != 3 || ids[0] != ids[1] || ids[0] != ids[2] {
				t.Errorf("request ids %q", ids)
			}
			if pipe.asked.Load() != 4 || pipe.opened.Load() != 0 {
				t.Errorf("%d connections, %d streams", pipe.asked.Load(), pipe.opened.Load())
			}
		})
	}
}

// When a node stops, a call that was not sent moves to the next node, even if it
// must not be sent twice; one that was sent may have taken effect.
func TestUpgradedNodeStops(t *testing.T) {
	stop := func(conn *wire.Conn) error {
		return connectiontest.End(conn, conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN)
	}
	t.Run("before the call", func(t *testing.T) {
		created := 0
		other := &fakeNode{create: func() error { created++; return nil }}
		c := dial(t, []string{servePipe(t, &fakePipe{upgrade: consent(t, stop)}, &fakeNode{}, true), other.serve(t)})
		if _, err := c.CreateNamespace(t.Context(), "n"); err != nil || created != 1 {
			t.Errorf("created %d times, %v", created, err)
		}
	})
	t.Run("with the call", func(t *testing.T) {
		pipe := &fakePipe{upgrade: consent(t, func(conn *wire.Conn) error {
			return errors.Join(connectiontest.Greet(conn), conn.Receive(&conclavev1.PipelineRequest{}), stop(conn))
		})}
		c := dial(t, []string{servePipe(t, pipe, &fakeNode{}, true)})
		if _, err := c.CreateNamespace(t.Context(), "n"); !errors.Is(err, ErrOutcomeUnknown) || pipe.asked.Load() != 1 {
			t.Errorf("%d connections, %v", pipe.asked.Load(), err)
		}
	})
}

// A node that stops between the calls of a lone caller, who receives for itself, gets no call that
// must not be sent twice.
func TestNodeStopsBetweenLoneCalls(t *testing.T) {
	const calls = 14
	created, left := 0, make(chan struct{})
	other := &fakeNode{create: func() error { created++; return nil }}
	pipe := &fakePipe{}
	pipe.upgrade = consent(t, func(conn *wire.Conn) error {
		if pipe.asked.Load() > 1 {
			return connectiontest.End(conn, conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN)
		}
		if err := connectiontest.Greet(conn); err != nil {
			return err
		}
		for range calls {
			var request conclavev1.PipelineRequest
			if err := conn.Receive(&request); err != nil {
				return err
			}
			if err := conn.Send(&conclavev1.PipelineResponse{Replies: []*conclavev1.Reply{connectiontest.PutReply(request.GetCalls()[0])}}); err != nil {
				return err
			}
		}
		err := connectiontest.End(conn, conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN)
		close(left)
		for conn.Receive(&conclavev1.PipelineRequest{}) == nil { // until the caller has left, too
		}
		return err
	})
	stopping := &fakeNode{create: func() error { return refused(conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN) }}
	c := dial(t, []string{servePipe(t, pipe, stopping, true), other.serve(t)})
	for range calls {
		if _, err := c.Put(t.Context(), "a", "b"); err != nil {
			t.Fatal(err)
		}
	}
	<-left
	if _, err := c.CreateNamespace(t.Context(), "n"); err != nil || created != 1 {
		t.Errorf("created %d times, %v", created, err)
	}
}

// A call that is given up before it was sent had no effect.
func TestGivenUpUnsent(t *testing.T) {
	for name, greets := range map[string]bool{"unsent": false, "sent": true} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			pipe := &fakePipe{upgrade: consent(t, func(conn *wire.Conn) error {
				if greets {
					if err := errors.Join(connectiontest.Greet(conn), conn.Receive(&conclavev1.PipelineRequest{})); err != nil {
						return err
					}
				}
				cancel()
				return conn.Receive(&conclavev1.PipelineRequest{})
			})}
			c := dial(t, []string{servePipe(t, pipe, &fakeNode{}, true)}, WithDialTimeout(time.Minute))
			_, err := c.Put(ctx, "a", "b")
			if !errors.Is(err, context.Canceled) || errors.Is(err, ErrOutcomeUnknown) != greets {
				t.Error(err)
			}
		})
	}
}

// A node that accepts connections but never responds is given up.
func TestUpgradeIsNotAnswered(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	silent := "http://" + listener.Addr().String()
	other := &fakeNode{put: func(*conclavev1.PutRequest) (*conclavev1.PutResponse, error) {
		return &conclavev1.PutResponse{Revision: 7}, nil
	}}
	client := dial(t, []string{silent, other.serve(t)}, WithDialTimeout(100*time.Millisecond), WithRequestTimeout(time.Second))
	if revision, err := client.Put(t.Context(), "a", "b"); err != nil || revision != 7 {
		t.Errorf("revision %d, %v", revision, err)
	}

	// A call that may be sent only once has not been sent to the silent node.
	other.create = func() error { return nil }
	client = dial(t, client.Endpoints(), WithDialTimeout(100*time.Millisecond), WithRequestTimeout(time.Second))
	if _, err := client.CreateNamespace(t.Context(), "a"); err != nil {
		t.Error(err)
	}
}

// Close interrupts an attempt to connect.
func TestCloseEndsUpgrade(t *testing.T) {
	asked := make(chan struct{})
	pipe := &fakePipe{upgrade: func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		close(asked)
		_, _ = io.Copy(io.Discard, conn)
		_ = conn.Close()
	}}
	c := dial(t, []string{servePipe(t, pipe, &fakeNode{}, true)}, WithDialTimeout(time.Minute))
	result := make(chan error, 1)
	go func() {
		_, err := c.Put(t.Context(), "a", "b")
		result <- err
	}()
	<-asked
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if err := <-result; !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
}

// serveTLS serves a node with a pipeline over TLS, and returns a configuration
// that trusts it.
func serveTLS(t *testing.T, pipe *fakePipe, protocols ...string) (url string, roots *x509.CertPool) {
	server := pipeServer(t, pipe, &fakeNode{})
	server.Config.Protocols.SetHTTP2(true)
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // of handshakes that are meant to fail
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: protocols}
	server.StartTLS()
	return server.URL, trusting(server)
}

func trusting(server *httptest.Server) *x509.CertPool {
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	return roots
}

func TestUpgradeOverTLS(t *testing.T) {
	t.Run("trusted", func(t *testing.T) {
		pipe := &fakePipe{upgrade: consent(t, connectiontest.Serve)}
		url, roots := serveTLS(t, pipe)
		c := dial(t, []string{url}, WithTLS(&tls.Config{RootCAs: roots}))
		for want := range Revision(3) {
			if revision, err := c.Put(t.Context(), "a", "b"); err != nil || revision != want+1 {
				t.Errorf("revision %d, %v", revision, err)
			}
		}
		if pipe.asked.Load() != 1 || pipe.opened.Load() != 0 {
			t.Errorf("%d connections, %d streams", pipe.asked.Load(), pipe.opened.Load())
		}
	})
	t.Run("unknown", func(t *testing.T) {
		pipe := &fakePipe{upgrade: consent(t, connectiontest.Serve)}
		url, _ := serveTLS(t, pipe)
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err := dial(t, []string{url}).Put(ctx, "a", "b")
		if _, ok := errors.AsType[*tls.CertificateVerificationError](err); !ok || errors.Is(err, ErrOutcomeUnknown) {
			t.Error(err)
		}
		if pipe.asked.Load() != 0 {
			t.Error("who is not trusted was asked")
		}
	})
	t.Run("no HTTP/1.1", func(t *testing.T) {
		pipe := &fakePipe{serve: echoing}
		url, roots := serveTLS(t, pipe, "h2")
		c := dial(t, []string{url}, WithTLS(&tls.Config{RootCAs: roots}))
		if revision, err := c.Put(t.Context(), "a", "b"); err != nil || revision != 1 || pipe.opened.Load() != 1 {
			t.Errorf("revision %d over %d streams, %v", revision, pipe.opened.Load(), err)
		}
	})
}
