package listener

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	minPause = 5 * time.Millisecond
	maxPause = time.Second
	// reportEvery is how often a listener reports that it cannot accept connections.
	reportEvery = 10 * time.Second
)

// AcceptFailed is the log message for the errors that Retrying reports.
const AcceptFailed = "cannot accept new connections, retrying; existing connections are not affected"

// retrying is a net.Listener that retries.
type retrying struct {
	net.Listener
	report   func(error)
	reported atomic.Int64 // Unix time of the last report, in nanoseconds
	once     sync.Once
	closed   chan struct{}
}

// Retrying returns a listener whose Accept fails only if it is closed or broken. It
// survives errors of single connections, and a lack of file descriptors or memory, of
// which net/http retries a few and ends the server for the others. It passes such an error
// to report at most once in ten seconds.
func Retrying(l net.Listener, report func(error)) net.Listener {
	return &retrying{Listener: l, report: report, closed: make(chan struct{})}
}

// Accept returns the next connection.
func (l *retrying) Accept() (net.Conn, error) {
	for wait := minPause; ; wait = min(2*wait, maxPause) {
		conn, err := l.Listener.Accept()
		if err == nil || !passes(err) {
			return conn, err
		}
		if now := time.Now(); now.Sub(time.Unix(0, l.reported.Load())).Abs() >= reportEvery {
			l.reported.Store(now.UnixNano())
			l.report(err)
		}
		pause.Unless(context.Background(), l.closed, wait)
	}
}

// Close closes the listener, and ends a pause of Accept.
func (l *retrying) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// broken are the errors of accept(2) that a retry cannot change.
var broken = []syscall.Errno{syscall.EBADF, syscall.EFAULT, syscall.EINVAL, syscall.ENOTSOCK}

// passes reports whether the next Accept may succeed. accept(2) also returns the errors
// of connections that broke before they were accepted.
func passes(err error) bool {
	code, ok := errors.AsType[syscall.Errno](err)
	return ok && !slices.Contains(broken, code)
}
