package hostile

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// node is one conclave process with its three ports.
type node struct {
	*launch.Process
	client, etcd, peer string // host:port
}

// start runs a node alone, in a directory of its own, and ends it with the test.
func start(t *testing.T) *node {
	t.Helper()
	free := launch.Addresses(3)
	n := &node{client: free[0], etcd: free[1], peer: free[2]}
	var err error
	n.Process, err = launch.Start(exec.Command(launch.Conclave.Path(t), "server", "--data-dir", t.TempDir(), "--log-format", "json",
		"--listen-client-urls", "http://"+n.client, "--listen-etcd-urls", "http://"+n.etcd, "--listen-peer-urls", "http://"+n.peer))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = n.End(syscall.SIGTERM) })
	if err := n.WaitReady(); err != nil {
		t.Fatal(err)
	}
	return n
}

// said are the lines of the log that contain a word.
func (n *node) said(word string) (lines []string) {
	for line := range strings.Lines(n.Output()) {
		if strings.Contains(line, word) {
			lines = append(lines, line)
		}
	}
	return lines
}

// resident is the memory of the process in bytes. A machine without /proc skips the
// test; a process that has ended fails it.
func (n *node) resident(t *testing.T) int64 {
	t.Helper()
	bytes, err := n.memory()
	if errors.Is(err, errNoProc) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, n.Tail())
	}
	return bytes
}

// errNoProc is of the machine, not of the process.
var errNoProc = errors.New("no /proc to read the memory of a process from")

func (n *node) memory() (int64, error) {
	if _, err := os.Stat("/proc/self/statm"); err != nil {
		return 0, errNoProc
	}
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", n.PID()))
	if err != nil {
		return 0, fmt.Errorf("the process has ended: %w", err)
	}
	pages, err := strconv.ParseInt(strings.Fields(string(data))[1], 10, 64)
	if err == nil && pages == 0 {
		err = errors.New("the process has ended: it has no memory")
	}
	return pages * int64(os.Getpagesize()), err
}
