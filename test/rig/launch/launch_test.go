package launch

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// shell starts a script.
func shell(t *testing.T, script string) *Process {
	t.Helper()
	p, err := Start(exec.Command("sh", "-c", script))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

// A line of any length is kept and holds nobody up.
func TestLongLines(t *testing.T) {
	p := shell(t, `head -c 3000000 /dev/zero | tr '\0' x >&2; echo; echo ready to serve client requests >&2; exec sleep 60`)
	if err := p.WaitReady(); err != nil {
		t.Fatal(err)
	}
	if !p.Runs() {
		t.Error("it has ended")
	}
	if n := strings.Count(p.Output(), "x"); n != 3_000_000 {
		t.Errorf("%d bytes of the line were kept", n)
	}
	if code, err := p.End(syscall.SIGTERM); code != -1 || err != nil {
		t.Errorf("after a signal: %d, %v", code, err)
	}
}

// The ready line is found in whatever parts it comes.
func TestReadyLineInParts(t *testing.T) {
	p := &Process{ready: make(chan struct{})}
	for _, c := range "it is " + readyLine + " now" {
		_, _ = fmt.Fprint(p, string(c))
	}
	if err := p.WaitReady(); err != nil {
		t.Error(err)
	}
}

// Who ends is not waited for to serve, and says why it ended.
func TestEndsBeforeItServes(t *testing.T) {
	p := shell(t, "echo no such luck >&2; exit 3")
	if err := p.WaitReady(); err == nil || !strings.Contains(err.Error(), "no such luck") {
		t.Errorf("got %v", err)
	}
	if code, err := p.Wait(); code != 3 || err != nil || p.Runs() {
		t.Errorf("it ended with %d, %v", code, err)
	}
}
