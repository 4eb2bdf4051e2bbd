//go:build linux && amd64

package world_test

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/sim/simtest"
	"github.com/conclavehq/conclave/test/sim/world"
)

// echo is a connection to an echo server on another host.
type echo struct {
	net.Conn
	home, host *world.Host
	server     *world.Process
}

func (e echo) read() error {
	_, err := e.Read(make([]byte, 1))
	return err
}

func (e echo) exchange(bytes int) error {
	_, err := e.Write(make([]byte, bytes))
	if err == nil {
		_, err = io.ReadFull(e, make([]byte, bytes))
	}
	return err
}

func (e echo) dial() error {
	_, err := net.DialTimeout("tcp", e.RemoteAddr().String(), 3*time.Second)
	return err
}

func TestNetwork(t *testing.T) {
	for name, test := range map[string]struct {
		do      func(echo) error
		want    error
		seconds time.Duration
	}{
		"healthy": {func(e echo) error { return e.exchange(1 << 19) }, nil, 0},
		"delay and bandwidth": {func(e echo) error {
			e.home.SetLink(e.host, world.Link{Delay: time.Second, BytesPerSecond: 1000})
			return e.exchange(2000)
		}, nil, 3},
		"one-way cut": {func(e echo) error {
			e.host.SetLink(e.home, world.Link{Cut: true})
			time.AfterFunc(7*time.Second, func() { e.host.SetLink(e.home, world.Link{}) })
			if e.dial() == nil {
				return errors.New("a connection was opened")
			}
			return e.exchange(1)
		}, nil, 7},
		"reset":           {func(e echo) error { go e.home.Reset(e.host); return e.read() }, syscall.ECONNRESET, 0},
		"close":           {func(e echo) error { time.AfterFunc(time.Second, func() { check(e.Close()) }); return e.read() }, net.ErrClosed, 1},
		"kill":            {func(e echo) error { e.server.Signal(syscall.SIGKILL); return e.read() }, io.EOF, 0},
		"dial after kill": {func(e echo) error { e.server.Signal(syscall.SIGKILL); return e.dial() }, syscall.ECONNREFUSED, 0},
		"power loss":      {func(e echo) error { e.host.PowerLoss(); return e.read() }, syscall.ECONNRESET, 15},
		"half-open write": {func(e echo) error { e.host.PowerLoss(); return e.exchange(1) }, syscall.ECONNRESET, 0},
		"full buffers": {func(e echo) (err error) {
			e.server.Signal(syscall.SIGSTOP)
			check(e.SetDeadline(time.Now().Add(2 * time.Second)))
			for i := 0; i < 10 && err == nil; i++ {
				_, err = e.Write(make([]byte, 1<<20))
			}
			return err
		}, os.ErrDeadlineExceeded, 2},
		"no real socket": {func(echo) error { _, err := net.ListenPacket("udp", "127.0.0.1:0"); return err }, syscall.EAFNOSUPPORT, 0},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(w *world.World) {
				e := echo{home: w.Home(), host: w.NewHost()}
				address := e.host.Address().String() + ":80"
				e.server = start(e.host, func() {
					c := must(must(net.Listen("tcp", address)).Accept())
					_, _ = io.Copy(c, c) // until the test breaks the connection
				})
				e.Conn = must(net.Dial("tcp", address))
				if err := test.do(e); !errors.Is(err, test.want) || world.Now().Round(time.Second) != test.seconds*time.Second {
					t.Errorf("got %v after %v, want %v after %d s", err, world.Now(), test.want, test.seconds)
				}
			})
		})
	}
}
