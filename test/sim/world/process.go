//go:build linux && amd64

package world

import (
	"context"
	"syscall"
	"time"
)

// firstPID exceeds every process ID of Linux, so a simulated one never names a real process.
const firstPID = 1 << 30

// Program describes a process.
type Program struct {
	// Name identifies it in stack dumps.
	Name string
	// Main returns the exit code. SIGTERM cancels ctx.
	Main func(ctx context.Context) int
	// Drift is the rate error of its clocks, in parts per million.
	Drift int64
	// Stutter, if positive, is the mean length of about five short stops per second, as on a busy machine.
	Stutter time.Duration
	// Stalls, if positive, is the mean time for which single goroutines are descheduled.
	Stalls time.Duration
}

// Process is a simulated process. Goroutines, timers, sockets and files belong to the process that
// created them.
type Process struct {
	id        int
	name      string
	host      *Host
	terminate func()
	exited    chan struct{}
	stalls    stalls

	paused, ended bool
	status        syscall.WaitStatus
}

// Start starts a process. Only the first process may call it.
func (h *Host) Start(program Program) *Process {
	ctx, terminate := context.WithCancel(context.Background())
	p := &Process{id: sched.NewProcess(program.Drift), name: program.Name, host: h, terminate: terminate, exited: make(chan struct{})}
	h.world.processes = append(h.world.processes, p)
	p.stalls.mean = program.Stalls
	if program.Stutter > 0 {
		go p.stutter(program.Stutter)
	}
	defer sched.Enter(sched.Enter(p.id))
	go func() { h.world.exit(program.Main(ctx)) }()
	return p
}

func (p *Process) stutter(mean time.Duration) {
	for !p.ended {
		time.Sleep(around(200 * time.Millisecond))
		sched.Stop(p.id, false)
		time.Sleep(around(mean))
		if !p.paused {
			sched.Resume(p.id)
		}
	}
}

// PID returns a number that no other process has.
func (p *Process) PID() int { return firstPID + p.id }

// Wait waits until the process has ended.
func (p *Process) Wait() syscall.WaitStatus {
	<-p.exited
	return p.status
}

// Signal delivers SIGTERM, SIGSTOP or SIGCONT. Any other signal kills the process, without running its
// deferred functions. The clocks of a stopped process keep running.
func (p *Process) Signal(signal syscall.Signal) {
	switch signal {
	case syscall.SIGTERM:
		p.terminate()
	case syscall.SIGSTOP:
		p.paused = true
		sched.Stop(p.id, false)
	case syscall.SIGCONT:
		p.paused = false
		sched.Resume(p.id)
	default:
		p.end(syscall.WaitStatus(signal))
	}
}

// Suspend stops the process and its monotonic clock for a while, as the sleep of its machine does. Its wall
// clock and its boot clock keep running. Nothing else may resume it meanwhile.
func (p *Process) Suspend(d time.Duration) {
	p.Signal(syscall.SIGSTOP)
	time.Sleep(time.Nanosecond) // until the stop has taken effect
	sched.Lag(p.id, int64(d))
	time.Sleep(d)
	p.Signal(syscall.SIGCONT)
}

// MoveWallClock makes the wall clock of the process jump.
func (p *Process) MoveWallClock(by time.Duration) { sched.MoveWallClock(p.id, int64(by)) }

// end releases the resources of the process, as a kernel does.
func (p *Process) end(status syscall.WaitStatus) {
	if p.ended {
		return
	}
	p.ended, p.status, p.terminate = true, status, func() {}
	sched.Stop(p.id, true)
	p.host.world.closeSockets(p)
	p.host.world.closeFiles(p)
	close(p.exited)
}

// PowerLoss kills the processes of a host without notifying their peers, and then loses unsynced changes
// of its disks.
func (h *Host) PowerLoss() {
	h.world.dropConnections(h)
	for _, p := range h.world.processes[1:] {
		if p.host == h {
			p.Signal(syscall.SIGKILL)
		}
	}
	for _, d := range h.disks {
		d.loseUnsynced()
	}
}

// exit implements os.Exit. It returns only in the first process, whose exit is that of the program.
func (w *World) exit(code int) {
	if p := w.caller(); p.id != 0 {
		p.end(syscall.WaitStatus(code << 8))
		select {}
	}
}

// caller returns the calling process. Each entry into the kernel calls it, also after a wait: the
// goroutines of a process that has just ended run until they block, and must have no more effect.
func (w *World) caller() *Process {
	p := w.processes[sched.Self()]
	if p.ended {
		select {}
	}
	return p
}
