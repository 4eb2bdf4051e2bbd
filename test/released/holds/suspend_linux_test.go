package holds

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

func stopped(pid int) bool {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return strings.Contains(string(stat), ") T ")
}

// Promise T5: a stopped `conclave lock` renews nothing, so its command must not run.
func TestSuspendedLockStopsItsCommand(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU} {
		t.Run(signal.String(), func(t *testing.T) {
			r := newRig(t, false)
			user, err := r.User(r.ctx, profile.Lock)
			testkit.Must(r.t, err)
			cmd := exec.Command(launch.Conclave.Path(t), "lock", r.name, "--ttl", ttl.String(), "--", "sh", "-c",
				`trap "" TSTP; trap "echo ran after the loss" TERM; sleep 60 & echo $$ $!; wait`)
			cmd.Env = append(launch.Environment(), r.CLIEnv(r.port, user)...)
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			wrapper, err := launch.Start(cmd)
			testkit.Must(r.t, err)
			defer func() {
				_ = wrapper.Signal(syscall.SIGCONT) // it may have exited
				_, _ = wrapper.End(syscall.SIGTERM)
			}()
			var command, grandchild int
			testkit.Until(r.t, launch.Patience, "the command", func() bool {
				_, err := fmt.Sscanln(wrapper.Output(), &command, &grandchild)
				return err == nil
			})

			testkit.Must(r.t, wrapper.Signal(signal))
			testkit.Until(r.t, launch.Patience, "the stop", func() bool { return stopped(wrapper.PID()) })
			testkit.Must(r.t, wrapper.Signal(syscall.SIGCONT))
			testkit.Until(r.t, launch.Patience, "the command to continue", func() bool { return !stopped(command) && !stopped(grandchild) })

			testkit.Must(r.t, wrapper.Signal(signal))
			_, err = r.session(r.Root, time.Hour).Mutex(r.name).Lock(r.ctx)
			testkit.Must(r.t, err)
			if !stopped(command) || !stopped(grandchild) {
				t.Error("the command is not stopped, and another session has the mutex")
			}
			testkit.Must(r.t, wrapper.Signal(syscall.SIGCONT))
			if code, err := wrapper.Wait(); err != nil || code != 4 || strings.Contains(wrapper.Output(), "ran after") {
				t.Errorf("exit code %d, %v:\n%s", code, err, wrapper.Output())
			}
		})
	}
}
