package keeper

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/runner/process"
)

// Name is the program name that makes this binary a keeper.
const Name = "process-keeper"

// prSetChildSubreaper is PR_SET_CHILD_SUBREAPER, which package syscall lacks on some architectures.
const prSetChildSubreaper = 36

// sessionPoll is the interval between checks for processes that have become daemons.
const sessionPoll = 20 * time.Millisecond

func init() {
	if len(os.Args) != 2 || os.Args[0] != Name {
		return
	}
	fd, err := strconv.Atoi(os.Args[1])
	if err != nil {
		os.Exit(2)
	}
	syscall.CloseOnExec(fd)
	keep(os.NewFile(uintptr(fd), "wrapper"))
	syscall.Exit(0) // os.Exit would wait for the race detector
}

// keep starts the command, and returns when all its processes have ended, or only permitted daemons
// remain. It must run on the main thread, because the kernel kills the command when the thread that started it ends.
func keep(wrapper io.ReadWriter) {
	relaySignals(os.Getppid())
	_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, prSetChildSubreaper, 1, 0) // since Linux 3.4
	_ = os.WriteFile("/proc/self/comm", []byte(Name), 0)                       // only for ps
	in := bufio.NewReader(wrapper)
	ownGroup, words, err := readCommand(in)
	if err != nil {
		return // the wrapper has gone
	}
	id, err := syscall.ForkExec(words[0], words[1:], &syscall.ProcAttr{
		Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setpgid: ownGroup, Pdeathsig: syscall.SIGKILL},
	})
	// The command stays in the wrapper's session. A signal to the wrapper's group must not reach the keeper.
	session := sessionOf(0)
	_, _ = syscall.Setsid()
	errno, _ := err.(syscall.Errno)
	entry, _ := os.Readlink("/proc/self")
	fmt.Fprintf(wrapper, "%d %d %q\n", errno, id, entry)
	permitted := make(chan struct{})
	go func() {
		if _, err := in.ReadByte(); err == nil {
			close(permitted)
			_, _ = in.ReadByte() // returns when the wrapper has gone
		}
		killAll()
	}()
	var status syscall.WaitStatus
	for ended := -1; ended != id; {
		if ended, err = syscall.Wait4(-1, &status, 0, nil); err == syscall.ECHILD {
			return
		}
	}
	remain := hasChildren()
	fmt.Fprintln(wrapper, uint32(status), remain)
	if remain {
		awaitRemaining(permitted, session, id)
	}
}

// awaitRemaining returns when the keeper has no children or, once permitted is closed, none in the sessions.
func awaitRemaining(permitted <-chan struct{}, sessions ...int) {
	exited := make(chan os.Signal, 1)
	signal.Notify(exited, syscall.SIGCHLD)
	var poll <-chan time.Time // no event reports that a process has left its session
	for hasChildren() && (poll == nil || hasChildIn(sessions)) {
		select {
		case <-permitted:
			permitted, poll = nil, time.Tick(sessionPoll)
		case <-exited:
		case <-poll:
		}
	}
}

// hasChildIn reports whether a child may be in one of the sessions. It cannot miss a process that keeps
// replacing itself, because the keeper reaps nothing meanwhile, and a zombie has a session too.
func hasChildIn(sessions []int) bool {
	children := process.Children("self")
	if children == nil { // the kernel does not list them
		for _, p := range process.List() {
			if p.Parent == os.Getpid() {
				children = append(children, p.ID)
			}
		}
	}
	return children == nil || slices.ContainsFunc(children, func(id int) bool { return slices.Contains(sessions, sessionOf(id)) })
}

// sessionOf returns the session of a child, or with 0 that of the keeper.
func sessionOf(id int) int {
	session, _, _ := syscall.RawSyscall(syscall.SYS_GETSID, uintptr(id), 0, 0)
	return int(session)
}

func readCommand(in *bufio.Reader) (ownGroup bool, words []string, err error) {
	_, err = fmt.Fscan(in, &ownGroup)
	for err == nil {
		var next byte
		if next, err = in.ReadByte(); err != nil || next == '\n' {
			break
		}
		var word string
		_, err = fmt.Fscanf(in, "%q", &word)
		words = append(words, word)
	}
	return ownGroup, words, err
}

// relaySignals passes stop signals to the wrapper, for a command that signals its parent. Job control
// does not stop the keeper.
func relaySignals(wrapper int) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
	stops := make(chan os.Signal, 4)
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		if !signal.Ignored(s) { // the command inherits that, as under nohup
			signal.Notify(stops, s)
		}
	}
	go func() {
		for s := range stops {
			if os.Getppid() == wrapper {
				_ = syscall.Kill(wrapper, s.(syscall.Signal))
			}
		}
	}()
}

// hasChildren reaps the children that have exited, and reports whether any is left.
func hasChildren() bool {
	for {
		if id, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); id == 0 || err == syscall.ECHILD {
			return id == 0
		}
	}
}

// killAll kills the keeper's descendants until it exits. It slows down if one belongs to another user.
func killAll() {
	for delay := time.Millisecond; ; delay = min(time.Second, delay+delay/20) {
		for _, id := range process.Children("self") {
			_ = syscall.Kill(id, syscall.SIGKILL)
		}
		byParent := map[int][]int{}
		for _, p := range process.List() {
			byParent[p.Parent] = append(byParent[p.Parent], p.ID)
		}
		for next := byParent[os.Getpid()]; len(next) > 0; next = append(next[1:], byParent[next[0]]...) {
			_ = syscall.Kill(next[0], syscall.SIGKILL)
		}
		time.Sleep(delay)
	}
}
