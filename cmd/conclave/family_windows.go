package main

import (
	"os"
	"os/exec"
	"syscall"
	"time"
)

// family is a command. Without SIGTERM, it is killed at once, and the processes it
// started keep running.
type family struct {
	cmd               *exec.Cmd
	orphans, suspends chan os.Signal
}

func newFamily(cmd *exec.Cmd) (f *family, done func()) { return &family{cmd: cmd}, func() {} }

// hasHeard reports whether the console sent a signal to the command as well.
func (f *family) hasHeard(s os.Signal) bool { return s == os.Interrupt }

func (f *family) pass(s syscall.Signal) { f.send(s) }

func (f *family) send(syscall.Signal) { _ = f.cmd.Process.Kill() }

func (f *family) end(time.Time) {}

func (f *family) reap() {}

func (f *family) suspend(func() bool) bool { return false }
