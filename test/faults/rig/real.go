//go:build linux

package rig

import (
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/test/faults/disk"
	"github.com/conclavehq/conclave/test/faults/rig/link"
	"github.com/conclavehq/conclave/test/faults/wallclock"
)

// realBackend uses network namespaces, loop devices and processes.
type realBackend struct{ network *link.Network }

func (b *realBackend) Connect(nodes []string, seed uint64) (_ Network, err error) {
	if b.network, err = link.New(link.Config{Nodes: nodes, Seed: seed}); err != nil {
		return nil, err
	}
	return b.network, nil
}

func (*realBackend) NewDisk(_, dir string, bytes int64) (Disk, error) {
	d, err := disk.Make(dir, bytes)
	if err != nil {
		return nil, err
	}
	return realDisk{d}, nil
}

func (b *realBackend) Start(node string, args, env []string, output *os.File) (Process, error) {
	defer func() { _ = output.Close() }() // the process has its own descriptor
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, output, output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	return realProcess{cmd}, b.network.In(node, cmd.Start)
}

type realDisk struct{ *disk.Disk }

func (d realDisk) Inject(pid int, in disk.Injection) (Injector, error) { return d.Disk.Inject(pid, in) }

type realProcess struct{ cmd *exec.Cmd }

func (p realProcess) PID() int                { return p.cmd.Process.Pid }
func (p realProcess) Signal(s syscall.Signal) { _ = p.cmd.Process.Signal(s) }
func (p realProcess) Freeze() error           { return disk.Freeze(p.PID()) }

func (p realProcess) WallClock() (func(time.Duration) error, error) {
	clock, err := wallclock.Attach(p.PID())
	return clock.Jump, err
}

func (p realProcess) Wait() syscall.WaitStatus {
	_ = p.cmd.Wait() // the status has the same information
	return p.cmd.ProcessState.Sys().(syscall.WaitStatus)
}
