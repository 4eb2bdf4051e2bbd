package site

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// Host is a machine with a root shell, which keeps its directory and exported variables between commands.
type Host struct {
	Name string
	// Home is the shell's first directory. All hosts and the test can read it.
	Home string

	site      *Site
	machine   *launch.Process
	pid, link string
}

// command returns the arguments that run commands in the host's shell.
func (h *Host) command(commands string) []string {
	const login = `cd "$HOME"; for file in /etc/profile.d/conclave.sh ./.shell; do [ ! -e $file ] || . $file; done` + "\n"
	return []string{
		"nsenter", "--target", h.pid, "--mount", "--net", "--pid", "env", "-i", "HOME=" + h.Home, "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
		"bash", "-euo", "pipefail", "-c", login + commands,
	}
}

// Try runs commands up to the first that fails, and returns their output.
func (h *Host) Try(commands string) (string, error) {
	const save = "\n" + `status=$?; { export -p; printf 'cd %q\n' "$PWD"; } >~/.shell.new; mv ~/.shell.new ~/.shell; exit $status`
	ctx, cancel := context.WithTimeout(h.site.t.Context(), 2*time.Minute)
	defer cancel()
	args := h.command(commands + save)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Run is Try for commands that must succeed.
func (h *Host) Run(commands string) string {
	h.site.t.Helper()
	out, err := h.Try(commands)
	if err != nil {
		h.site.t.Fatalf("on %s: %s\n%v\n%s", h.Name, commands, err, out)
	}
	return out
}

// Until repeats commands until they succeed.
func (h *Host) Until(commands string) string {
	h.site.t.Helper()
	var out string
	var err error
	if !testkit.Poll(launch.Patience, func() bool { out, err = h.Try(commands); return err == nil }) {
		h.site.t.Fatalf("on %s: %s\n%v\n%s", h.Name, commands, err, out)
	}
	return out
}

// Start runs a program on the workstation until the test ends. The commands must end with an exec.
func (s *Site) Start(commands string) *launch.Process {
	args := slices.DeleteFunc(s.Workstation.command(commands), func(arg string) bool { return arg == "--pid" }) // which would fork
	process, err := launch.Start(exec.Command(args[0], args[1:]...))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		if process.Kill(); s.t.Failed() {
			s.t.Logf("%s\nlogged:\n%s", commands, process.Tail())
		}
	})
	return process
}

// Install replaces the host's binary. A running node keeps the old one.
func (h *Host) Install(program string) { h.Run("install '" + program + "' /usr/bin/conclave") }

// Crash kills the node's process.
func (h *Host) Crash() { h.Run("kill -9 $(</var/log/conclave.pid); flock /var/log/conclave.lock true") }

// PowerOff silences a node's machine, and then ends all its processes.
func (h *Host) PowerOff() {
	h.site.Workstation.Run("ip link delete " + h.link)
	h.machine.Kill()
}

func (h *Host) shutDown() {
	if h.machine.Kill(); !h.site.t.Failed() {
		return
	}
	logs, _ := filepath.Glob(filepath.Join(h.Home, "var/log/*.log")) // the pattern is valid
	for _, name := range logs {
		text, err := os.ReadFile(name)
		h.site.t.Logf("%s of %s (%v):\n%s", filepath.Base(name), h.Name, err, text[max(0, len(text)-3000):])
	}
}
