package connection

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/connection/connectiontest"
)

const dialTimeout = 2 * time.Second

// unanswered reports whether a call was sent and has no answer.
func unanswered(err error) bool {
	_, ok := errors.AsType[*Failure](err)
	return ok && !errors.Is(err, ErrUnsent)
}

// inBubble runs a pipeline test in a synctest bubble, with a node that serves
// in-memory connections.
func inBubble(t *testing.T, serve func(conn *wire.Conn) error, test func(t *testing.T, p *pipeline)) {
	onNetwork(t, func(conn net.Conn) net.Conn { return conn }, serve, test)
}

// onNetwork is inBubble with connections of the test's choice.
func onNetwork(t *testing.T, network func(net.Conn) net.Conn, serve func(conn *wire.Conn) error, test func(t *testing.T, p *pipeline)) {
	synctest.Test(t, func(t *testing.T) {
		owner := NewPool(Config{DialTimeout: dialTimeout, Unreachable: func(err error) bool {
			_, refused := errors.AsType[*Refusal](err)
			return refused
		}})
		p := newPipeline(nil, owner)
		p.upgrade = func(context.Context) (*wire.Conn, error) {
			near, far := net.Pipe()
			go func() {
				_ = serve(wire.NewConn(far, nil, maxResponseBytes, time.Hour))
				_ = far.Close()
			}()
			return wire.NewConn(network(near), nil, maxResponseBytes, idleTimeout), nil
		}
		test(t, p)
		owner.Close(errors.New("closed"))
	})
}

// put makes a call with this sequence number, which the answer returns as its
// revision.
func (p *pipeline) put(ctx context.Context, sequence uint64) error {
	req := &conclavev1.PutRequest{Key: "a", RequestId: &conclavev1.RequestId{Client: "c", Sequence: sequence}}
	var res conclavev1.PutResponse
	if err := p.call(ctx, conclavev1.Procedure_PROCEDURE_KV_PUT, false, req, &res); err != nil {
		return err
	}
	if res.GetRevision() != int64(sequence) {
		return errors.New("this is another call's answer")
	}
	return nil
}

// nextCalls returns the next message with calls.
func nextCalls(conn *wire.Conn) (*conclavev1.PipelineRequest, error) {
	for {
		request := &conclavev1.PipelineRequest{}
		if err := conn.Receive(request); err != nil || len(request.GetCalls()) > 0 {
			return request, err
		}
	}
}

// lostAfter checks that a call was given up after about ten seconds of silence
// from the node, with an unknown outcome.
func lostAfter(t *testing.T, err error, took time.Duration) {
	t.Helper()
	if !unanswered(err) {
		t.Errorf("the call ended with %v", err)
	}
	if took < pingAfter+pingWait || took > (pingAfter+pingWait)*5/4+lastWords {
		t.Errorf("it took %v", took)
	}
}

// A silent node is pinged, and given up if it does not answer.
func TestSilentNode(t *testing.T) {
	pings, left := 0, make(chan error, 1)
	inBubble(t, func(conn *wire.Conn) error {
		request := &conclavev1.PipelineRequest{}
		if err := errors.Join(connectiontest.Greet(conn), conn.Receive(request), conn.Send(&conclavev1.PipelineResponse{
			Replies: []*conclavev1.Reply{connectiontest.PutReply(request.GetCalls()[0])},
		}), conn.Receive(request)); err != nil {
			return err
		}
		for {
			var ping conclavev1.PipelineRequest
			if err := conn.Receive(&ping); err != nil {
				left <- err
				return err
			}
			if pings++; len(ping.GetCalls()) > 0 {
				t.Errorf("instead of a ping there came %v", &ping)
			}
		}
	}, func(t *testing.T, p *pipeline) {
		if err := p.put(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		lostAfter(t, p.put(t.Context(), 2), time.Since(began))
		if <-left; pings < 2 {
			t.Errorf("the node was asked %d times", pings)
		}
	})
}

// A node that answers pings can take any time for its calls, and idle connections
// stay open.
func TestLivingNode(t *testing.T) {
	var connections, pings atomic.Int64
	inBubble(t, func(conn *wire.Conn) error {
		connections.Add(1)
		if err := connectiontest.Greet(conn); err != nil {
			return err
		}
		var open []*conclavev1.Call
		for begun := time.Now(); ; {
			var request conclavev1.PipelineRequest
			if err := conn.Receive(&request); err != nil {
				return err
			}
			if len(request.GetCalls()) == 0 {
				pings.Add(1)
			}
			open = append(open, request.GetCalls()...)
			response := &conclavev1.PipelineResponse{}
			if time.Since(begun) >= 5*time.Minute && len(open) > 0 {
				response.Replies, open = []*conclavev1.Reply{connectiontest.PutReply(open[0])}, nil
			}
			if err := conn.Send(response); err != nil {
				return err
			}
		}
	}, func(t *testing.T, p *pipeline) {
		began := time.Now()
		if err := p.put(t.Context(), 1); err != nil || time.Since(began) < 5*time.Minute {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		// One per check, or every other check: more would keep the node busy.
		checks := int64(time.Since(began) / checkEvery)
		if n := pings.Swap(0); n < checks/2-1 || n > checks {
			t.Errorf("%d pings in %d checks", n, checks)
		}
		<-time.After(time.Hour + time.Second)
		if err := p.put(t.Context(), 2); err != nil {
			t.Error(err)
		}
		if n := pings.Load(); connections.Load() != 1 || n != int64(time.Hour/idlePingAfter) {
			t.Errorf("%d connections, %d pings in an idle hour", connections.Load(), n)
		}
	})
}

// A node that reads nothing blocks neither the pipeline nor a caller that sends
// its own call.
func TestNodeReadsNothing(t *testing.T) {
	for name, answers := range map[string]int{"the pipeline sends": 0, "the caller sends": 1} {
		t.Run(name, func(t *testing.T) {
			var connections atomic.Int64
			inBubble(t, func(conn *wire.Conn) error {
				if connections.Add(1) == 2 {
					return connectiontest.Serve(conn)
				}
				if err := connectiontest.Greet(conn); err != nil {
					return err
				}
				for range answers {
					request, err := nextCalls(conn)
					if err != nil {
						return err
					}
					if err := conn.Send(&conclavev1.PipelineResponse{Replies: []*conclavev1.Reply{connectiontest.PutReply(request.GetCalls()[0])}}); err != nil {
						return err
					}
				}
				<-time.After(time.Minute)
				return nil
			}, func(t *testing.T, p *pipeline) {
				for i := range answers {
					if err := p.put(t.Context(), uint64(i)+1); err != nil {
						t.Fatal(err)
					}
				}
				began := time.Now()
				lostAfter(t, p.put(t.Context(), 7), time.Since(began))
				if err := p.put(t.Context(), 8); err != nil {
					t.Errorf("over the next connection: %v", err)
				}
				<-time.After(time.Minute) // the node's goroutines end
			})
		})
	}
}

// A node that upgrades and does not greet is called without a pipeline.
func TestNoGreeting(t *testing.T) {
	inBubble(t, func(conn *wire.Conn) error { return conn.Receive(&conclavev1.PipelineRequest{}) },
		func(t *testing.T, p *pipeline) {
			began := time.Now()
			if err := p.put(t.Context(), 1); !errors.Is(err, errAlone) || time.Since(began) != dialTimeout {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
			began = time.Now()
			if err := p.put(t.Context(), 2); !errors.Is(err, errAlone) || time.Since(began) > 0 {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
		})
}

// The outcome of a call that is given up depends on whether it was sent.
func TestGivenUp(t *testing.T) {
	for name, greets := range map[string]bool{"unsent": false, "sent": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(conn *wire.Conn) error {
				if greets {
					if err := connectiontest.Greet(conn); err != nil {
						return err
					}
				}
				for {
					if err := conn.Receive(&conclavev1.PipelineRequest{}); err != nil {
						return err
					}
				}
			}, func(t *testing.T, p *pipeline) {
				ctx, cancel := context.WithTimeout(t.Context(), dialTimeout/2)
				defer cancel()
				err := p.put(ctx, 1)
				if errors.Is(err, ErrUnsent) == greets {
					t.Errorf("%v", err)
				}
				if greets != (connect.CodeOf(err) == connect.CodeDeadlineExceeded) {
					t.Errorf("%v", err)
				}
			})
		})
	}
}

// oneWay is a connection on which sending starts to fail at some point.
type oneWay struct {
	net.Conn
	cut *atomic.Bool
}

func (c oneWay) Write(p []byte) (int, error) {
	if c.cut.Load() {
		return 0, &net.OpError{Op: "write", Err: net.ErrClosed}
	}
	return c.Conn.Write(p)
}

// Answers that a node sent before its end still count, even if sending already
// fails.
func TestLastWords(t *testing.T) {
	for name, direct := range map[string]bool{"the pipeline sends": false, "the caller sends": true} {
		t.Run(name, func(t *testing.T) {
			var cut atomic.Bool
			arrived, speak := make(chan struct{}), make(chan struct{})
			onNetwork(t, func(conn net.Conn) net.Conn { return oneWay{conn, &cut} }, func(conn *wire.Conn) error {
				if err := connectiontest.Greet(conn); err != nil {
					return err
				}
				request, err := nextCalls(conn)
				if err != nil {
					return err
				}
				close(arrived)
				<-speak
				return errors.Join(
					conn.Send(&conclavev1.PipelineResponse{Replies: []*conclavev1.Reply{connectiontest.PutReply(request.GetCalls()[0])}}),
					connectiontest.End(conn, conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN))
			}, func(t *testing.T, p *pipeline) {
				arrived, speak = make(chan struct{}), make(chan struct{}) // of the bubble
				first, second := make(chan error, 1), make(chan error, 1)
				go func() { first <- p.put(t.Context(), 1) }()
				synctest.Wait()
				<-arrived
				cut.Store(true)
				if !direct { // who sends for itself would not, then
					p.mu.Lock()
					p.open.unheard = maxUnheard + 1
					p.mu.Unlock()
				}
				go func() { second <- p.put(t.Context(), 2) }()
				synctest.Wait()
				close(speak)
				if err := <-first; err != nil {
					t.Errorf("the call that was answered: %v", err)
				}
				if err := <-second; !unanswered(err) {
					t.Errorf("the other one: %v", err)
				}
			})
		})
	}
}

// A stream that ends right after its greeting does not disable the pipeline.
func TestEndsWithGreeting(t *testing.T) {
	var connections atomic.Int64
	inBubble(t, func(conn *wire.Conn) error {
		if connections.Add(1) <= 20 {
			return connectiontest.Greet(conn)
		}
		return connectiontest.Serve(conn)
	}, func(t *testing.T, p *pipeline) {
		for range 20 {
			if err := p.put(t.Context(), 1); err == nil || errors.Is(err, errAlone) {
				t.Fatalf("%v", err)
			}
			synctest.Wait()
		}
		if err := p.put(t.Context(), 2); err != nil {
			t.Error(err)
		}
	})
}
