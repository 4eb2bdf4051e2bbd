package launch

import (
	"os/exec"
	"testing"
)

// Node is a node of conclave alone, which can be killed and started again on the same
// directory and ports. Its methods are for one goroutine. It serves the tests of test/faults;
// all others use profile.Cluster.
type Node struct {
	// URL is where clients find it.
	URL string
	// Process is the newest one, nil before the first.
	*Process

	t    testing.TB
	args []string
}

// Alone prepares a node that keeps its data in dir. Its process ends with the test.
func Alone(t testing.TB, dir string) *Node {
	t.Helper()
	urls := URLs(2)
	n := &Node{URL: urls[0], t: t, args: aloneArgs(dir, urls[0], urls[1])}
	t.Cleanup(n.Kill)
	return n
}

// aloneArgs returns the arguments of a node that is a cluster by itself.
func aloneArgs(dir, clientURL, peerURL string) []string {
	return []string{"server", "--name", "n1", "--data-dir", dir, "--log-format", "json",
		"--listen-client-urls", clientURL, "--listen-peer-urls", peerURL, "--initial-cluster", "n1=" + peerURL}
}

// Start starts the process and waits until it serves.
func (n *Node) Start() {
	n.t.Helper()
	if err := n.TryStart(); err != nil {
		n.t.Fatal(err)
	}
}

// TryStart is Start, with an error that has the end of the log if the process ends
// instead.
func (n *Node) TryStart() (err error) {
	n.Kill()
	if n.Process, err = Start(exec.Command(Conclave.Path(n.t), n.args...)); err != nil {
		return err
	}
	return n.WaitReady()
}

// Kill ends the process with SIGKILL, if it runs, and waits for its end.
func (n *Node) Kill() {
	if n.Process != nil {
		n.Process.Kill()
	}
}
