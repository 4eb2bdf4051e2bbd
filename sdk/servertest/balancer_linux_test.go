package servertest

import (
	"fmt"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

// unresponsive returns the address of a socket with a full accept queue, which ignores connection attempts.
func unresponsive(t *testing.T) string {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, syscall.Close(socket)) })
	testkit.Must(t, syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	testkit.Must(t, syscall.Listen(socket, 0))
	bound, err := syscall.Getsockname(socket)
	testkit.Must(t, err)
	address := fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port)
	queued, err := net.Dial("tcp", address)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, queued.Close()) })
	return address
}

func TestDialContextSkipsSilentInstance(t *testing.T) {
	testtier.Timed(t)
	simtest.Real(t)
	c := alone(t)
	s, b := open(t, c), c.Balancer("web")
	b.ConnectTimeout = 100 * time.Millisecond
	backend(t, s, "well")
	register(t, s, conclave.Instance{ID: "silent", Address: unresponsive(t), Weight: heavy})
	if got, err := post(&http.Transport{DialContext: b.DialContext, DisableKeepAlives: true}, "http://web/", ""); got != "well" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}
