package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/rpc/internal/edge"
)

const (
	// maxBodyBytes is above the size of any valid request, compressed or not. Connect
	// would read a body of any size to its end.
	maxBodyBytes = maxImportBytes + 4<<20
	// bodyPatience is how long a piece of a body may take.
	bodyPatience = 10 * time.Second
	// bodyPieceBytes is how much has to come within the patience.
	bodyPieceBytes = 64 << 10
)

// patient limits the size and the duration of request bodies with one message. Streams
// have no such limits; pings find dead ones.
func patient(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Body == nil || r.Body == http.NoBody || streams(r) {
			next.ServeHTTP(w, r)
			return
		}
		if r.ContentLength > maxBodyBytes {
			refuseBody(w)
			return
		}
		b := &body{ReadCloser: http.MaxBytesReader(w, r.Body, maxBodyBytes), w: w}
		b.begin()
		defer b.end()
		r.Body = b
		next.ServeHTTP(w, r)
	})
}

// refuseBody rejects a request whose declared body is too large, before reading it.
func refuseBody(w http.ResponseWriter) {
	w.Header().Set("Connection", "close") // the body may follow all the same
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusRequestEntityTooLarge)
	_, _ = fmt.Fprintf(w, `{"code":%q,"message":"the request body is larger than %d bytes"}`+"\n", connect.CodeResourceExhausted, maxBodyBytes)
}

// streams reports whether a request may have more than one message.
func streams(r *http.Request) bool {
	kind := r.Header.Get("Content-Type")
	return edge.Endless(r.URL.Path) || strings.HasPrefix(kind, "application/grpc") || strings.HasPrefix(kind, "application/connect+")
}

// body is a request body that fails if it arrives too slowly.
type body struct {
	io.ReadCloser
	w http.ResponseWriter

	mu    sync.Mutex // protects what follows
	timer *time.Timer
	// came is how much was read since the timer was set.
	came  int
	ended bool
}

// begin looks after the patience for the first time.
func (b *body) begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.timer = time.AfterFunc(bodyPatience, b.look)
}

// Read translates errors, so that they say whose fault they are.
func (b *body) Read(p []byte) (n int, err error) {
	n, err = b.ReadCloser.Read(p)
	b.mu.Lock()
	b.came += n
	b.mu.Unlock()
	var tooLarge *http.MaxBytesError
	switch {
	case err == nil:
		return n, nil
	case err == io.EOF:
		b.end()
		return n, err
	case errors.As(err, &tooLarge), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return n, err
	case errors.Is(err, os.ErrDeadlineExceeded):
		b.w.Header().Set("Connection", "close") // nobody knows where the next request begins
		return n, connect.NewError(connect.CodeDeadlineExceeded, errors.New("timed out reading the request body"))
	}
	return n, connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("cannot read the request body: %w", err))
}

// look fails the body if too little has arrived since the last look.
func (b *body) look() {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.ended:
	case b.came >= bodyPieceBytes:
		b.came = 0
		b.timer.Reset(bodyPatience)
	default:
		_ = http.NewResponseController(b.w).SetReadDeadline(time.Unix(1, 0))
	}
}

// end stops looking: the body is read, or nobody reads it any more.
func (b *body) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = true
	b.timer.Stop()
}
