package pipeline

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// peerTimeout is how long an upgraded connection may send or accept nothing.
const peerTimeout = 30 * time.Second

// lastWords is how long a caller has to read why the connection ends.
const lastWords = time.Second

// preface returns what the first message on an upgraded connection comes after.
func preface(protocol string) []byte {
	return []byte("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + protocol + "\r\n\r\n")
}

// upgrades are the connections that pipelines have taken over from the HTTP server. It
// is safe for concurrent use.
type upgrades struct {
	mu     sync.Mutex // protects conns and closed
	conns  map[*wire.Conn]struct{}
	closed bool // no more are taken
	work   sync.WaitGroup
}

// enter counts one more that is to be waited for, with work.Done at its end.
func (u *upgrades) enter() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return false
	}
	u.work.Add(1)
	return true
}

func (u *upgrades) add(conn *wire.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.conns == nil {
		u.conns = make(map[*wire.Conn]struct{})
	}
	u.conns[conn] = struct{}{}
	if u.closed {
		_ = conn.Close()
	}
}

func (u *upgrades) remove(conn *wire.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.conns, conn)
	_ = conn.Close()
}

// shutdown takes no more connections, waits for those that there are, and closes
// them when ctx ends.
func (u *upgrades) shutdown(ctx context.Context) error {
	u.mu.Lock()
	u.closed = true
	u.mu.Unlock()
	done := make(chan struct{})
	go func() {
		u.work.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	u.mu.Lock()
	for conn := range u.conns {
		_ = conn.Close()
	}
	u.mu.Unlock()
	<-done
	return ctx.Err()
}

// Upgradable serves requests to upgrade the connection, and passes others to next.
func (s *Server) Upgradable(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		protocol := strings.ToLower(r.Header.Get("Upgrade"))
		if r.Method == http.MethodGet && r.ProtoAtLeast(1, 1) && r.ProtoMajor == 1 &&
			r.URL.Path == conclavev1connect.PipelineServicePipelineProcedure &&
			(protocol == wire.Protocol || protocol == wire.JSONProtocol) && forThisHop(r.Header, "Upgrade") {
			s.upgrade(w, r, protocol)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// forThisHop reports whether a header is meant for this end of the connection, not
// forwarded by a proxy that does not know it.
func forThisHop(header http.Header, name string) bool {
	for _, value := range header.Values("Connection") {
		for option := range strings.SplitSeq(value, ",") {
			if strings.EqualFold(strings.TrimSpace(option), name) {
				return true
			}
		}
	}
	return false
}

// upgrade serves a stream on the request's connection.
func (s *Server) upgrade(w http.ResponseWriter, r *http.Request, protocol string) {
	if !s.upgrades.enter() { // before the HTTP server forgets the connection
		w.Header().Set("Connection", "close")
		http.Error(w, "this node is shutting down", http.StatusServiceUnavailable)
		return
	}
	conn, in, err := http.NewResponseController(w).Hijack()
	if err != nil {
		s.upgrades.work.Done()
		http.Error(w, "this connection cannot be upgraded", http.StatusInternalServerError)
		return
	}
	// The handler returns, so that its goroutine and its buffers are freed.
	ctx, drained := s.Edge.UntilDrained(context.WithoutCancel(r.Context()))
	budget.ConnOf(ctx).Carries(budget.PipelineBytes)
	stream := s.newUpgraded(ctx, wire.NewConn(conn, in.Reader, s.MaxReadBytes, peerTimeout), protocol == wire.JSONProtocol)
	s.upgrades.add(stream.Conn)
	counted := s.Edge.StreamBegan(conclavev1connect.PipelineServicePipelineProcedure)
	end := func(err error) {
		defer s.upgrades.work.Done()
		drained()
		stream.close()
		s.upgrades.remove(stream.Conn)
		if err != nil {
			err = apierror.Connect(s.Edge.Explain(conclavev1connect.PipelineServicePipelineProcedure, err))
		}
		counted(err)
	}
	if aside := s.Edge.Aside(); aside != nil || s.Edge.Draining() { // who is not greeted keeps its calls
		err := cmp.Or(aside, apierror.ErrDraining)
		if stream.sendAfter(preface(protocol), farewell(err)) == nil {
			over := make(chan struct{})
			close(over) // nobody receives
			stream.Leave(over, lastWords)
		}
		end(err)
		return
	}
	if err := stream.sendAfter(preface(protocol), &conclavev1.PipelineResponse{}); err != nil {
		end(goneError(err))
		return
	}
	s.converse(ctx, stream, stream.json, func(over <-chan struct{}, err error) {
		if !errors.Is(err, errGone) && stream.Send(farewell(err)) == nil {
			stream.Leave(over, lastWords)
		}
		end(err)
	})
}

// farewell returns the last message on an upgraded connection.
func farewell(err error) *conclavev1.PipelineResponse {
	return &conclavev1.PipelineResponse{Ended: apierror.From(err).CallError()}
}
