package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// patience bounds what a node of a loaded machine may take to start or end.
const patience = launch.Patience

// logsDir is a variable that names a directory for the logs of all nodes.
const logsDir = "CONCLAVE_TEST_LOGS"

// setting is one setting of `conclave server`, by the name of its flag.
type setting struct{ name, value string }

// way is how a process is given its settings.
type way int

const (
	byFlags way = iota
	byVariables
	byFile
)

// node is one conclave process that can be killed, paused and started again on
// the same directory and ports. Its methods are for one goroutine.
type node struct {
	name      string
	dir       string
	clientURL string
	peerURL   string
	// cluster is the value of --initial-cluster.
	cluster string
	// more are further settings; they win over those that the fields above give.
	more []setting
	by   way
	// under is a command that runs the node's, if any.
	under []string

	t    testing.TB
	life *launch.Process // nil when it does not run
	last *launch.Process // the newest one, also when it has ended
}

// settings are all settings of the node.
func (n *node) settings() []setting {
	all := []setting{
		{"name", n.name},
		{"data-dir", n.dir},
		{"listen-client-urls", n.clientURL},
		{"listen-peer-urls", n.peerURL},
		{"initial-cluster", n.cluster},
		{"log-format", "json"},
	}
	if os.Getenv(logsDir) != "" {
		all = append(all, setting{"log-level", "debug"})
	}
	for _, s := range n.more {
		all = slices.DeleteFunc(all, func(old setting) bool { return old.name == s.name })
		all = append(all, s)
	}
	return all
}

// set changes a setting for the lives to come.
func (n *node) set(name, value string) { n.more = append(n.more, setting{name, value}) }

// command is what a user would type to start the node.
func (n *node) command() *exec.Cmd {
	n.t.Helper()
	run := append(slices.Clone(n.under), launch.Conclave.Path(n.t), "server")
	cmd := exec.Command(run[0], run[1:]...)
	cmd.Env = launch.Environment()
	var file strings.Builder
	for _, s := range n.settings() {
		switch n.by {
		case byFlags:
			cmd.Args = append(cmd.Args, "--"+s.name, s.value)
		case byVariables:
			variable := "CONCLAVE_" + strings.ToUpper(strings.ReplaceAll(s.name, "-", "_"))
			cmd.Env = append(cmd.Env, variable+"="+s.value)
		case byFile:
			file.WriteString(s.name + ": " + strconv.Quote(s.value) + "\n")
		}
	}
	if n.by == byFile {
		path := filepath.Join(filepath.Dir(n.dir), n.name+".yaml")
		if err := os.WriteFile(path, []byte(file.String()), 0o600); err != nil {
			n.t.Fatal(err)
		}
		cmd.Args = append(cmd.Args, "--config-file", path)
	}
	return cmd
}

// start starts the process and returns without waiting for it to be ready.
func (n *node) start() {
	n.t.Helper()
	if n.life != nil {
		n.t.Fatalf("node %s runs already", n.name)
	}
	cmd, kept := n.command(), n.keptLog()
	if kept != nil {
		cmd.Stderr = kept
	}
	life, err := launch.Start(cmd)
	if err != nil {
		n.t.Fatal(err)
	}
	n.life, n.last = life, life
	go func() {
		<-life.Ended()
		_ = kept.Close() // it may be nil
	}()
}

// keptLog is where all lives of the node log to as well, or nil.
func (n *node) keptLog() *os.File {
	n.t.Helper()
	dir := os.Getenv(logsDir)
	if dir == "" {
		return nil
	}
	name := strings.ReplaceAll(n.t.Name(), "/", "_") + "." + n.name + ".log"
	file, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		n.t.Fatal(err)
	}
	return file
}

// waitReady waits until the node serves, and fails the test if it ends first.
func (n *node) waitReady() {
	n.t.Helper()
	if err := n.life.WaitReady(); err != nil {
		n.t.Fatal(err)
	}
}

// kill ends the process with SIGKILL and waits for its end.
func (n *node) kill() { n.end(syscall.SIGKILL) }

// stop ends the process with SIGTERM, waits for its end and returns its exit
// code.
func (n *node) stop() int { return n.end(syscall.SIGTERM) }

func (n *node) end(signal syscall.Signal) int {
	n.t.Helper()
	if n.life == nil {
		return 0
	}
	_ = n.life.Signal(signal) // it may have ended
	return n.waitExit()
}

// waitExit waits until the process has ended by itself and returns its exit code.
func (n *node) waitExit() int {
	n.t.Helper()
	code, err := n.life.Wait()
	if err != nil {
		n.t.Error(err)
	}
	n.life = nil
	return code
}

// pause stops the process with SIGSTOP; resume lets it go on.
func (n *node) pause() { n.signal(syscall.SIGSTOP) }

// resume continues a paused process.
func (n *node) resume() { n.signal(syscall.SIGCONT) }

func (n *node) signal(signal syscall.Signal) {
	n.t.Helper()
	if err := n.life.Signal(signal); err != nil {
		n.t.Fatal(err)
	}
}

// output is what the newest life of the node has logged.
func (n *node) output() string { return n.last.Output() }

// tail is the end of the output, for the message of a failure.
func (n *node) tail() string { return n.last.Tail() }
