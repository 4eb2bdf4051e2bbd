package server

import (
	"net"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// systemd is notified of readiness, liveness and shutdown.
func TestSystemd(t *testing.T) {
	testtier.Slow(t)
	if runtime.GOOS != "linux" {
		t.Skip("systemd runs on Linux")
	}
	for _, name := range []string{t.TempDir() + "/notify", "@conclave-" + t.TempDir()} { // on disk, and abstract
		socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = socket.Close() }()
		urls := launch.URLs(2)
		cmd := exec.Command(launch.Conclave.Path(t), "etcd", "--data-dir", t.TempDir(), "--listen-client-urls", urls[0],
			"--advertise-client-urls", urls[0], "--listen-peer-urls", urls[1], "--initial-advertise-peer-urls", urls[1],
			"--initial-cluster", "default="+urls[1])
		cmd.Env = append(launch.Environment(), "NOTIFY_SOCKET="+name, "WATCHDOG_USEC=400000")
		process, err := launch.Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		defer process.Kill()

		hears := func(want string) {
			t.Helper()
			message := make([]byte, 100)
			for {
				_ = socket.SetReadDeadline(time.Now().Add(launch.Patience))
				n, err := socket.Read(message)
				if err != nil {
					t.Fatalf("systemd does not hear %s: %v\n%s", want, err, process.Tail())
				}
				switch got := string(message[:n]); {
				case got == want:
					return
				case got != "WATCHDOG=1":
					t.Fatalf("systemd hears %q, want %q", got, want)
				}
			}
		}
		hears("READY=1")
		hears("WATCHDOG=1")
		hears("WATCHDOG=1")
		if code, err := process.End(syscall.SIGTERM); code != 0 || err != nil {
			t.Errorf("exit code %d, %v", code, err)
		}
		hears("STOPPING=1")
	}
}
