package process

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

func stopped(pid int) bool {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return strings.Contains(string(stat), ") T ")
}

// Promise T5: a stopped `conclave lock` renews nothing, so its command must not run.
func TestSuspendedLockStopsItsCommand(t *testing.T) {
	testtier.Timed(t)
	c := profile.ForTest(t, profile.Config{})
	for _, signal := range []syscall.Signal{syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			ctx, name := testkit.Within(t, launch.Patience), signal.String()
			user, err := c.User(ctx, profile.Lock)
			testkit.Must(t, err)
			cmd := exec.Command(launch.Conclave.Path(t), "lock", name, "--ttl", "4.5s", "--", "sh", "-c",
				`trap "" TSTP; trap "echo ran after the loss" TERM; sleep 60 & echo $$ $!; wait`)
			cmd.Env = append(launch.Environment(), c.CLIEnv(profile.ClientPort, user)...)
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			wrapper, err := launch.Start(cmd)
			testkit.Must(t, err)
			defer func() {
				_ = wrapper.Signal(syscall.SIGCONT) // it may have exited
				_, _ = wrapper.End(syscall.SIGTERM)
			}()
			var command, grandchild int
			testkit.Until(t, launch.Patience, "the command", func() bool {
				_, err := fmt.Sscanln(wrapper.Output(), &command, &grandchild)
				return err == nil
			})

			testkit.Must(t, wrapper.Signal(signal))
			testkit.Until(t, launch.Patience, "the stop", func() bool { return stopped(wrapper.PID()) })
			testkit.Must(t, wrapper.Signal(syscall.SIGCONT))
			testkit.Until(t, launch.Patience, "the command to continue", func() bool { return !stopped(command) && !stopped(grandchild) })

			testkit.Must(t, wrapper.Signal(signal))
			_, err = testkit.Value(c.Root.NewSession(ctx))(t).Mutex(name).Lock(ctx)
			testkit.Must(t, err)
			if !stopped(command) || !stopped(grandchild) {
				t.Error("the command is not stopped, and another session has the mutex")
			}
			testkit.Must(t, wrapper.Signal(syscall.SIGCONT))
			if code, err := wrapper.Wait(); err != nil || code != 4 || strings.Contains(wrapper.Output(), "ran after") {
				t.Errorf("exit code %d, %v:\n%s", code, err, wrapper.Output())
			}
		})
	}
}
