//go:build unix

package main

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// family is a command and the processes that it started.
//
// With a terminal, the command is in this program's process group. So the terminal
// treats both as one job: Ctrl-C and Ctrl-Z reach both, and the command may ask the
// user something, whatever its standard input is. Without one, the command has its own
// group, so that a signal to the group of this program reaches it once.
type family struct {
	cmd      *exec.Cmd
	terminal *os.File // nil if there is none
	// others are processes that earlier commands left in the background.
	others map[int]bool
	// orphans receives a signal when a process may have to be reaped.
	orphans chan os.Signal
	// suspends receives the job-control signals that would stop this program.
	suspends chan os.Signal
	// asked reports whether all have got SIGTERM.
	asked bool
}

// newFamily prepares a command that is about to start. The caller must call done when
// the command has ended.
func newFamily(cmd *exec.Cmd) (f *family, done func()) {
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	released := tie(cmd)
	f = &family{cmd: cmd, orphans: make(chan os.Signal, 1), suspends: make(chan os.Signal, 1), others: map[int]bool{}}
	for _, p := range f.below() {
		f.others[p.id] = true
	}
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err == nil {
		f.terminal = terminal
	}
	cmd.SysProcAttr.Setpgid = f.terminal == nil
	signal.Notify(f.orphans, syscall.SIGCHLD)
	routeSuspends(f.suspends)
	return f, func() {
		routeSuspends(nil)
		signal.Stop(f.orphans)
		f.reap()
		released()
		if f.terminal != nil {
			_ = f.terminal.Close()
		}
	}
}

// hasHeard reports whether the terminal sent a signal to the command as well.
func (f *family) hasHeard(s os.Signal) bool {
	if f.terminal == nil || inBackground || s != syscall.SIGINT && s != syscall.SIGQUIT {
		return false
	}
	front, err := unix.IoctlGetInt(int(f.terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && front == syscall.Getpgrp()
}

// pass passes a signal to this program on to the command's own group or, if it has none,
// to the command.
func (f *family) pass(s syscall.Signal) {
	id := f.cmd.Process.Pid
	if f.terminal == nil {
		id = -id
		f.asked = s == syscall.SIGTERM
	}
	signalTo(id, s)
}

// send sends a signal to all processes.
func (f *family) send(s syscall.Signal) {
	f.asked = true
	members := f.below()
	if len(members) == 0 { // the system does not list them
		f.pass(s)
	}
	for _, p := range members {
		signalTo(p.id, s)
	}
}

// signalTo sends a signal to a process or a group, even if it is paused. It fails only
// when that is gone, or belongs to another user.
func signalTo(id int, s syscall.Signal) {
	_ = syscall.Kill(id, s)
	_ = syscall.Kill(id, syscall.SIGCONT)
}

// end ends what is left after the command, from the given time on with SIGKILL. It gives up
// on processes that this user may not kill.
func (f *family) end(kill time.Time) {
	if len(f.below()) == 0 {
		return
	}
	if !f.asked {
		f.send(syscall.SIGTERM)
	}
	tick := time.NewTicker(grace / 250)
	defer tick.Stop()
	for ; len(f.below()) > 0 && time.Since(kill) < grace; <-tick.C {
		if time.Now().After(kill) {
			f.send(syscall.SIGKILL)
		}
	}
}

// reap removes the zombies of processes whose parents have ended.
func (f *family) reap() {
	command := 0
	if f.cmd.Process != nil {
		command = f.cmd.Process.Pid // Wait reaps it
	}
	for _, p := range processes() {
		if p.ended && p.parent == os.Getpid() && p.id != command {
			_, _ = syscall.Wait4(p.id, nil, syscall.WNOHANG, nil)
		}
	}
}

// process is a row of the system's list of processes.
type process struct {
	id, parent int
	ended      bool // and is a zombie
	stopped    bool
}

// below returns the running processes that descend from this program, except the others.
func (f *family) below() []process {
	children := map[int][]process{}
	for _, p := range processes() {
		children[p.parent] = append(children[p.parent], p)
	}
	var found []process
	for next := children[os.Getpid()]; len(next) > 0; next = next[1:] {
		if p := next[0]; !f.others[p.id] {
			next = append(next, children[p.id]...)
			if !p.ended {
				found = append(found, p)
			}
		}
	}
	return found
}
