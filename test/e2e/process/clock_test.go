package process

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/wallclock"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// A single node has no other clock to follow, so its history has wrong times. An age still selects the right state.
func TestRevertWithAClockThatIsBehind(t *testing.T) {
	if err := wallclock.Supported(); err != nil {
		t.Skip(err)
	}
	c := profile.ForTest(t, profile.Config{Size: 1, Flags: []string{"--auto-compaction-retention", "0"}})
	clock, err := wallclock.Attach(c.Nodes[0].PID())
	if err == nil {
		err = clock.Jump(-10 * time.Minute)
	}
	if err != nil {
		t.Fatal(err)
	}
	for began := time.Now(); !strings.Contains(c.Nodes[0].Output(), "the cluster time has jumped"); pause.For(t.Context(), 50*time.Millisecond) {
		if time.Since(began) > launch.Patience {
			t.Fatal("the node does not follow its clock")
		}
	}
	expect := func(code int, want string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), c.Nodes[0].Binary, args...)
		cmd.Env = append(launch.Environment(), c.CLIEnv(profile.ClientPort, profile.Root())...)
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Fatalf("%q: %v, want code %d and %q in:\n%s", args, err, code, want, out)
		}
	}
	expect(0, "", "put", "k", "good")
	good := time.Now().Add(2 * time.Second)
	pause.For(t.Context(), 6*time.Second)
	expect(0, "", "put", "k", "bad")
	expect(2, "in the future by the cluster time", "revert", "k", "--to", good.Format(time.RFC3339))
	expect(0, "1 restored", "revert", "k", "--to", time.Since(good).String())
	expect(0, "good", "get", "k")
}
