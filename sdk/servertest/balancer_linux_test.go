package servertest

import (
	"fmt"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// unresponsive returns the address of a socket with a full accept queue, which ignores connection attempts.
func unresponsive(t *testing.T) string {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must(err)
	t.Cleanup(func() { must(syscall.Close(socket)) })
	must(syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	must(syscall.Listen(socket, 0))
	bound, err := syscall.Getsockname(socket)
	must(err)
	address := fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port)
	queued, err := net.Dial("tcp", address)
	must(err)
	t.Cleanup(func() { must(queued.Close()) })
	return address
}

func TestDialContextSkipsSilentInstance(t *testing.T) {
	c := alone(t)
	s, b := open(t, c), c.Balancer("web")
	b.ConnectTimeout = 100 * time.Millisecond
	backend(t, s, "well")
	register(t, s, conclave.Instance{ID: "silent", Address: unresponsive(t), Weight: heavy})
	if got, err := post(&http.Transport{DialContext: b.DialContext, DisableKeepAlives: true}, "http://web/", ""); got != "well" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}
