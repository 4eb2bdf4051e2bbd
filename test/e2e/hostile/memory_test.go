package hostile

import (
	"errors"
	"os/exec"
	"testing"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// A process that has ended is no reason to skip what is asked of its memory.
func TestMemoryOfAProcessThatEnded(t *testing.T) {
	cmd := exec.Command("sh", "-c", "read _")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	reader, err := launch.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(reader.Kill)
	n := &node{Process: reader}
	bytes, err := n.memory()
	if errors.Is(err, errNoProc) {
		t.Skip(err)
	}
	if err != nil || bytes == 0 {
		t.Errorf("a process that runs has %d bytes: %v", bytes, err)
	}
	_ = in.Close()
	<-n.Ended()
	if bytes, err = n.memory(); err == nil || errors.Is(err, errNoProc) {
		t.Errorf("a process that has ended has %d bytes: %v", bytes, err)
	}
}
