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

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// patience bounds what a node of a loaded machine may take to start or end.
const patience = launch.Patience

// setting is one setting of `conclave server`, by the name of its flag.
type setting struct{ name, value string }

// way is how a process is given its settings.
type way int

const (
	byFlags way = iota
	byVariables
	byFile
)

// node adds the ways in which an operator can configure and start a node. Its methods fail the test.
type node struct {
	*profile.Node
	// more are further settings; they win over those of Node.
	more []setting
	by   way
	// under is a command that runs the node's, if any.
	under []string

	t testing.TB
}

// clone returns a stopped node with the same settings.
func (n *node) clone() *node {
	return &node{n.Clone(), slices.Clone(n.more), n.by, n.under, n.t}
}

// settings are all settings of the node.
func (n *node) settings() (all []setting) {
	for flag := range slices.Chunk(n.Args()[1:], 2) {
		all = append(all, setting{strings.TrimPrefix(flag[0], "--"), flag[1]})
	}
	if os.Getenv(profile.LogsVariable) != "" {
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
	run := append(slices.Clone(n.under), n.Binary, "server")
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
		path := filepath.Join(filepath.Dir(n.Dir), n.Name+".yaml")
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
	testkit.Must(n.t, n.StartCommand(n.command()))
}

// waitReady waits until the node serves, and fails the test if it ends first.
func (n *node) waitReady() {
	n.t.Helper()
	testkit.Must(n.t, n.WaitReady())
}

// stop ends the process with SIGTERM, and returns its exit code.
func (n *node) stop() int {
	n.t.Helper()
	_ = n.Signal(syscall.SIGTERM) // it may have ended
	return n.waitExit()
}

// waitExit waits until the process has ended by itself and returns its exit code.
func (n *node) waitExit() int {
	n.t.Helper()
	code, err := n.Wait()
	if err != nil {
		n.t.Error(err)
	}
	return code
}

// pause stops the process with SIGSTOP; resume lets it go on.
func (n *node) pause() { n.signal(syscall.SIGSTOP) }

// resume continues a paused process.
func (n *node) resume() { n.signal(syscall.SIGCONT) }

func (n *node) signal(signal syscall.Signal) {
	n.t.Helper()
	if err := n.Signal(signal); err != nil {
		n.t.Fatal(err)
	}
}
