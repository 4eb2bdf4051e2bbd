package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/net/shape"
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
	defer s.upgrades.work.Done()
	conn, in, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, "this connection cannot be upgraded", http.StatusInternalServerError)
		return
	}
	stream := upgraded{wire.NewConn(conn, in.Reader, s.MaxReadBytes, peerTimeout), s, protocol == wire.JSONProtocol}
	s.upgrades.add(stream.Conn)
	defer s.upgrades.remove(stream.Conn)
	_ = s.Edge.Stream(r.Context(), conclavev1connect.PipelineServicePipelineProcedure, func(ctx context.Context) error {
		if aside := s.Edge.Aside(); aside != nil || s.Edge.Draining() { // who is not greeted keeps its calls
			err := cmp.Or(aside, apierror.ErrDraining)
			if stream.sendAfter(preface(protocol), farewell(err)) == nil {
				over := make(chan struct{})
				close(over) // nobody receives
				stream.Leave(over, lastWords)
			}
			return err
		}
		if err := stream.sendAfter(preface(protocol), &conclavev1.PipelineResponse{}); err != nil {
			return goneError(err)
		}
		over, err := s.converse(ctx, stream, stream.json)
		if errors.Is(err, errGone) {
			return err
		}
		if stream.Send(farewell(err)) == nil {
			stream.Leave(over, lastWords)
		}
		return err
	})
}

// farewell returns the last message on an upgraded connection.
func farewell(err error) *conclavev1.PipelineResponse {
	return &conclavev1.PipelineResponse{Ended: apierror.From(err).CallError()}
}

// upgraded is a stream on an upgraded connection.
type upgraded struct {
	*wire.Conn
	server *Server
	json   bool
}

// Send sends a message.
func (u upgraded) Send(response *conclavev1.PipelineResponse) error {
	return u.sendAfter(nil, response)
}

func (u upgraded) sendAfter(preface []byte, response *conclavev1.PipelineResponse) error {
	if !u.json {
		return u.SendAfter(preface, response)
	}
	encoded, err := encodeJSON(response)
	if err != nil {
		return err
	}
	return u.SendAfter(preface, &encoded)
}

// Receive waits for a message.
func (u upgraded) Receive() (*conclavev1.PipelineRequest, error) {
	if u.json {
		var encoded wire.Encoded
		if err := u.receive(&encoded); err != nil {
			return nil, err
		}
		return u.server.decodeJSON(encoded)
	}
	request := &conclavev1.PipelineRequest{}
	return request, u.receive(request)
}

func (u upgraded) receive(message wire.Message) error {
	err := u.Conn.Receive(message)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, wire.ErrTooLarge):
		return apierror.New(conclavev1.ErrorReason_ERROR_REASON_TOO_LARGE, "a message of the stream is larger than %d bytes", u.server.MaxReadBytes)
	case errors.Is(err, shape.ErrTooComplex):
		return apierror.Unreadable(err)
	}
	return goneError(err)
}

// errGone means that the caller has closed the connection. Unlike on a stream of Connect,
// a caller that stops sending here has also stopped reading.
var errGone = fmt.Errorf("pipeline: the client disconnected: %w", context.Canceled)

func goneError(err error) error {
	if errors.Is(err, io.EOF) {
		return errGone
	}
	return fmt.Errorf("%w: %w", errGone, err)
}
