package site

import (
	"errors"
	"os"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
)

// AddRegion puts the nodes from n4 on behind a link with a round trip. Call it before they boot.
func (s *Site) AddRegion(roundTrip time.Duration) {
	near, far := s.openTap("to-far"), s.openTap("to-near")
	s.Workstation.Run("ip link add far up type bridge; ip link set to-far up master switch; ip link set to-near up master far")
	s.regions = true
	var forwarding sync.WaitGroup
	forwarding.Go(func() { s.forward(near, far, roundTrip/2) })
	forwarding.Go(func() { s.forward(far, near, roundTrip/2) })
	s.t.Cleanup(func() {
		testkit.Must(s.t, errors.Join(near.Close(), far.Close()))
		forwarding.Wait()
	})
}

// openTap creates a device in the workstation's network. The kernel may lack netem.
func (s *Site) openTap(name string) *os.File {
	network := testkit.Value(os.Open("/proc/" + s.Workstation.pid + "/ns/net"))(s.t)
	defer network.Close()
	request := testkit.Value(unix.NewIfreq(name))(s.t)
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	var fd int
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with this goroutine
		err := unix.Setns(int(network.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			fd, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
		}
		if err == nil {
			err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
		}
		done <- err
	}()
	testkit.Must(s.t, <-done)
	return os.NewFile(uintptr(fd), name)
}

// forward copies frames with a delay, until from is closed.
func (s *Site) forward(from, to *os.File, delay time.Duration) {
	type frame struct {
		data []byte
		due  time.Time
	}
	frames := make(chan frame, 10_000)
	go func() {
		defer close(frames)
		for {
			data := make([]byte, 2048)
			n, err := from.Read(data)
			if err != nil {
				return
			}
			frames <- frame{data[:n], time.Now().Add(delay)}
		}
	}()
	for f := range frames {
		pause.For(s.t.Context(), time.Until(f.due))
		_, _ = to.Write(f.data) // a link may lose a frame
	}
}
