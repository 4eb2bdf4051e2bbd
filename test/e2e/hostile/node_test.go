package hostile

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// node is one conclave process with its three ports.
type node struct {
	*launch.Process
	client, etcd, peer string // host:port
}

// start runs a node alone, in a directory of its own, and ends it with the test.
func start(t *testing.T) *node {
	t.Helper()
	c := profile.Prepare(t, profile.Config{Open: true, EtcdPort: true, Names: []string{"default"}})
	n := c.Nodes[0]
	testkit.Must(t, c.Serve())
	return &node{n.Process, n.Address(profile.ClientPort), n.Address(profile.EtcdPort), strings.TrimPrefix(n.PeerURL, "http://")}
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
