package listener

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
)

// failing is a listener whose accept(2) fails first.
type failing struct {
	net.Listener
	code syscall.Errno
	left atomic.Int32
}

func (f *failing) Accept() (net.Conn, error) {
	if f.left.Add(-1) >= 0 {
		return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", f.code)}
	}
	return f.Listener.Accept()
}

func listen(t *testing.T, code syscall.Errno) *failing {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return &failing{Listener: l, code: code}
}

// An HTTP server goes on after each error of accept(2) that concerns one connection or
// passes.
func TestServerSurvives(t *testing.T) {
	for _, code := range []syscall.Errno{syscall.ENOMEM, syscall.ENOBUFS, syscall.EMFILE, syscall.ENFILE,
		syscall.ECONNABORTED, syscall.EPROTO, syscall.EPERM, syscall.EHOSTUNREACH, syscall.ENETDOWN} {
		t.Run(code.Error(), func(t *testing.T) {
			l := listen(t, code)
			l.left.Store(3)
			var log strings.Builder
			server := &http.Server{Handler: http.NotFoundHandler()}
			ended := make(chan error, 1)
			go func() { ended <- server.Serve(Retrying(l, func(err error) { log.WriteString(err.Error() + "\n") })) }()
			res, err := http.Get("http://" + l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, res.Body)
			_ = res.Body.Close()
			if err := server.Close(); err != nil {
				t.Error(err)
			}
			if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
				t.Errorf("the server ended with %v", err)
			}
			if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), code.Error()) {
				t.Errorf("logged %q", log.String())
			}
		})
	}
}

// A broken listener is an error, not an endless loop.
func TestBroken(t *testing.T) {
	l := listen(t, syscall.EINVAL)
	l.left.Store(1)
	if _, err := Retrying(l, func(error) {}).Accept(); !errors.Is(err, syscall.EINVAL) {
		t.Error(err)
	}
}

// always fails until it is closed.
type always struct{ closed atomic.Bool }

func (a *always) Addr() net.Addr { return &net.TCPAddr{} }
func (a *always) Close() error   { a.closed.Store(true); return nil }
func (a *always) Accept() (net.Conn, error) {
	if a.closed.Load() {
		return nil, net.ErrClosed
	}
	return nil, syscall.EMFILE
}

// Close does not wait for the end of a pause.
func TestCloseEndsPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := Retrying(&always{}, func(error) {})
		ended := make(chan error, 1)
		go func() {
			_, err := l.Accept()
			ended <- err
		}()
		synctest.Wait()
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		if err := <-ended; !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	})
}
