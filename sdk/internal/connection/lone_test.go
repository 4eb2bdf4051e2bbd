package connection

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/net/wire"
	"github.com/conclavehq/conclave/internal/security/authority"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/connection/connectiontest"
)

// alone makes calls until lone callers receive their answers themselves.
func (p *pipeline) alone(t *testing.T) {
	t.Helper()
	for i := range uint64(aloneAfter + 2) {
		if err := p.put(t.Context(), i+1); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open.turns.taken {
		t.Fatal("the receiver still receives")
	}
}

// A node that serves n calls and then does something else.
func servesThen(n int, then func(conn *wire.Conn, next *conclavev1.PipelineRequest) error) func(conn *wire.Conn) error {
	return func(conn *wire.Conn) error {
		if err := connectiontest.Greet(conn); err != nil {
			return err
		}
		for range n {
			request, err := nextCalls(conn)
			if err != nil {
				return err
			}
			if err := answerAll(conn, request); err != nil {
				return err
			}
		}
		request, err := nextCalls(conn)
		if err != nil {
			return err
		}
		return then(conn, request)
	}
}

func answerAll(conn *wire.Conn, request *conclavev1.PipelineRequest) error {
	response := &conclavev1.PipelineResponse{}
	for _, call := range request.GetCalls() {
		response.Replies = append(response.Replies, connectiontest.PutReply(call))
	}
	return conn.Send(response)
}

// A caller that receives for itself gives up when its context ends, and the receiver goes on.
func TestLoneCallerGivesUp(t *testing.T) {
	for name, bound := range map[string]func(context.Context) (context.Context, context.CancelFunc){
		"deadline": func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, time.Second)
		},
		"timeout of the SDK": func(ctx context.Context) (context.Context, context.CancelFunc) {
			return &boundedContext{ctx, time.Now().Add(time.Second)}, func() {}
		},
		"canceled": func(ctx context.Context) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(ctx)
			time.AfterFunc(time.Second, cancel)
			return ctx, cancel
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, servesThen(aloneAfter+2, func(conn *wire.Conn, late *conclavev1.PipelineRequest) error {
				next, err := nextCalls(conn)
				if err != nil {
					return err
				}
				next.Calls = append(late.GetCalls(), next.GetCalls()...)
				if err := answerAll(conn, next); err != nil {
					return err
				}
				return connectiontest.Answer(conn)
			}), func(t *testing.T, p *pipeline) {
				p.alone(t)
				ctx, cancel := bound(t.Context())
				defer cancel()
				began := time.Now()
				err := p.put(ctx, 100)
				if code := connect.CodeOf(err); time.Since(began) != time.Second || code != connect.CodeDeadlineExceeded && code != connect.CodeCanceled {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
				for i := range uint64(3 * aloneAfter) {
					if err := p.put(t.Context(), 200+i); err != nil {
						t.Error(err)
					}
				}
			})
		})
	}
}

// A node that falls silent under a lone caller is given up as under many.
func TestLoneCallerOfSilentNode(t *testing.T) {
	inBubble(t, servesThen(aloneAfter+2, func(conn *wire.Conn, _ *conclavev1.PipelineRequest) error {
		for {
			if err := conn.Receive(&conclavev1.PipelineRequest{}); err != nil {
				return err
			}
		}
	}), func(t *testing.T, p *pipeline) {
		p.alone(t)
		began := time.Now()
		lostAfter(t, p.put(t.Context(), 100), time.Since(began))
	})
}

// A lone caller hears why a node ends the connection, and who is idle hears it soon.
func TestLoneCallerIsLeft(t *testing.T) {
	for name, idle := range map[string]bool{"calling": false, "idle": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(conn *wire.Conn) error {
				ends := func(conn *wire.Conn, _ *conclavev1.PipelineRequest) error {
					return connectiontest.End(conn, conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN)
				}
				if !idle {
					return servesThen(aloneAfter+2, ends)(conn)
				}
				return servesThen(aloneAfter+1, func(conn *wire.Conn, last *conclavev1.PipelineRequest) error {
					if err := answerAll(conn, last); err != nil {
						return err
					}
					return ends(conn, nil)
				})(conn)
			}, func(t *testing.T, p *pipeline) {
				p.alone(t)
				if !idle {
					if err := p.put(t.Context(), 100); !unanswered(err) {
						t.Errorf("%v", err)
					}
					return
				}
				<-time.After(2 * idleFor)
				synctest.Wait()
				p.mu.Lock()
				defer p.mu.Unlock()
				if p.open != nil {
					t.Error("nobody has heard that the node leaves")
				}
			})
		})
	}
}

// Whoever calls while a lone caller waits gets its answer, in whatever order they come.
func TestLoneCallerIsJoined(t *testing.T) {
	inBubble(t, servesThen(aloneAfter+2, func(conn *wire.Conn, first *conclavev1.PipelineRequest) error {
		var others []*conclavev1.Call
		for len(others) < 20 {
			request, err := nextCalls(conn)
			if err != nil {
				return err
			}
			others = append(others, request.GetCalls()...)
		}
		if err := answerAll(conn, &conclavev1.PipelineRequest{Calls: others}); err != nil {
			return err
		}
		<-time.After(time.Second)
		if err := answerAll(conn, first); err != nil {
			return err
		}
		return connectiontest.Answer(conn)
	}), func(t *testing.T, p *pipeline) {
		p.alone(t)
		var calls sync.WaitGroup
		began := time.Now()
		calls.Go(func() {
			if err := p.put(t.Context(), 100); err != nil || time.Since(began) < time.Second {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
		})
		synctest.Wait()
		for i := range uint64(20) {
			calls.Go(func() {
				if err := p.put(t.Context(), 200+i); err != nil || time.Since(began) > 0 {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
			})
		}
		calls.Wait()
		p.alone(t)
	})
}

// slowly is a connection that receives a few bytes at a time, with a pause after each.
type slowly struct{ net.Conn }

func (c slowly) Read(p []byte) (int, error) {
	<-time.After(10 * time.Millisecond)
	return c.Conn.Read(p[:min(len(p), 3)])
}

// encrypted is a connection with TLS on top of another one.
func encrypted(t *testing.T, node net.Conn) net.Conn {
	t.Helper()
	ca, err := authority.New("test", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := ca.Issue(authority.Server("n1", []string{"127.0.0.1"}, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	near, far := net.Pipe()
	client := tls.Client(slowly{near}, &tls.Config{InsecureSkipVerify: true})
	server := tls.Server(far, &tls.Config{Certificates: []tls.Certificate{cert.TLS()}, SessionTicketsDisabled: true})
	greeted := make(chan error, 1)
	go func() { greeted <- server.Handshake() }()
	if err := errors.Join(client.Handshake(), <-greeted); err != nil {
		t.Error(err)
	}
	go func() {
		_, _ = io.Copy(node, server)
		_ = node.Close()
	}()
	go func() {
		_, _ = io.Copy(server, node)
		_ = far.Close()
	}()
	return client
}

// What a lone caller has received of a message is not lost when it gives up.
func TestLoneCallerLeavesAMessageBegun(t *testing.T) {
	for name, c := range map[string]struct {
		network func(net.Conn) net.Conn
		longer  time.Duration // from call to call, so that the last ones are answered
	}{
		"plain": {func(conn net.Conn) net.Conn { return slowly{conn} }, time.Millisecond},
		"TLS":   {func(conn net.Conn) net.Conn { return encrypted(t, conn) }, 5 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			onNetwork(t, c.network, servesThen(aloneAfter+2, func(conn *wire.Conn, request *conclavev1.PipelineRequest) error {
				for {
					if err := answerAll(conn, request); err != nil {
						return err
					}
					var err error
					if request, err = nextCalls(conn); err != nil {
						return err
					}
				}
			}), func(t *testing.T, p *pipeline) {
				p.alone(t)
				gaveUp := 0
				for i := range uint64(100) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i)*c.longer)
					err := p.put(ctx, 100+i)
					cancel()
					if err != nil && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, ErrUnsent) {
						t.Fatal(err)
					}
					if err != nil {
						gaveUp++
					}
				}
				if gaveUp == 0 || gaveUp == 100 {
					t.Errorf("%d of 100 gave up", gaveUp)
				}
				for i := range uint64(aloneAfter) {
					if err := p.put(t.Context(), 200+i); err != nil {
						t.Error(err)
					}
				}
			})
		})
	}
}

// pausing is a context whose first Err loses the processor while the context ends, before or after
// it has looked.
type pausing struct {
	context.Context
	cancel context.CancelFunc
	before bool
	paused bool
}

func (c *pausing) Err() error {
	if c.paused {
		return c.Context.Err()
	}
	c.paused = true
	err := c.Context.Err()
	c.cancel()
	<-time.After(time.Millisecond)
	if c.before {
		err = c.Context.Err()
	}
	return err
}

// A lone caller that is canceled at the moment when it begins to receive returns at once, and the
// connection lives on.
func TestLoneCallerCanceledAtOnce(t *testing.T) {
	for name, before := range map[string]bool{"before it looks": true, "after it has looked": false} {
		t.Run(name, func(t *testing.T) {
			connections := 0
			inBubble(t, func(conn *wire.Conn) error {
				connections++
				return connectiontest.Serve(conn)
			}, func(t *testing.T, p *pipeline) {
				for i := range uint64(aloneAfter) { // the receiver has just received the last one
					if err := p.put(t.Context(), i+1); err != nil {
						t.Fatal(err)
					}
				}
				synctest.Wait()
				ctx, cancel := context.WithCancel(t.Context())
				began := time.Now()
				_ = p.put(&pausing{Context: ctx, cancel: cancel, before: before}, 100) // it may have its answer
				if took := time.Since(began); took > 10*time.Millisecond {
					t.Errorf("it returned after %v", took)
				}
				synctest.Wait()
				if err := p.put(t.Context(), 101); err != nil || connections != 1 {
					t.Errorf("the next call used connection %d: %v", connections, err)
				}
			})
		})
	}
}
