package conclave

import (
	"io"
	"net/http"
	"sync"
)

// lentBody is the body of a request during one attempt. A transport may read and close it even
// after RoundTrip has returned; that must not affect the next attempt.
type lentBody struct {
	body io.ReadCloser

	mu        sync.Mutex
	owned     bool // by this attempt, which has read from it or has succeeded
	closed    bool
	reclaimed bool
	broken    bool // a read has failed
}

func (b *lentBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	ended := b.closed || b.reclaimed
	b.owned = b.owned || !ended
	b.mu.Unlock()
	if ended {
		return 0, http.ErrBodyReadAfterClose
	}
	n, err := b.body.Read(p)
	if err != nil && err != io.EOF {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.broken = true
	}
	return n, err
}

// failed reports whether the caller's body has returned an error.
func (b *lentBody) failed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.broken
}

// Close closes the body if the attempt owns it, and otherwise leaves that to release.
func (b *lentBody) Close() error {
	b.mu.Lock()
	due := b.owned && !b.closed
	b.closed = true
	b.mu.Unlock()
	if !due {
		return nil
	}
	return b.body.Close()
}

// release gives the body to an attempt that has succeeded.
func (b *lentBody) release() {
	b.mu.Lock()
	due := b.closed && !b.owned
	b.owned = true
	b.mu.Unlock()
	if due {
		_ = b.body.Close() // as net/http, which ignores this error too
	}
}

// reclaim takes the body back from an attempt that has failed, unless that has read from it.
func (b *lentBody) reclaim() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reclaimed = !b.owned
	return b.reclaimed
}

// withRelease returns the body of a response that calls release when it is closed.
func withRelease(body io.ReadCloser, release func()) io.ReadCloser {
	if body == nil {
		body = http.NoBody
	}
	released := releasedBody{body, release}
	if upgraded, ok := body.(io.Writer); ok { // after 101 Switching Protocols
		return struct {
			releasedBody
			io.Writer
		}{released, upgraded}
	}
	return released
}

type releasedBody struct {
	io.ReadCloser
	release func()
}

func (b releasedBody) Close() error {
	defer b.release()
	return b.ReadCloser.Close()
}
