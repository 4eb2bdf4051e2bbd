package overlay

// edit replaces an anchor, which must occur exactly once in its file. In the replacement, @ stands for
// the anchor.
type edit struct{ file, anchor, with string }

// intercept offers a system call to the simulated kernel.
const (
	intercept3 = "@a := [6]uintptr{a1, a2, a3}" + intercept + "a1, a2, a3 = a[0], a[1], a[2]\n"
	intercept6 = "@a := [6]uintptr{a1, a2, a3, a4, a5, a6}" + intercept + "a1, a2, a3, a4 = a[0], a[1], a[2], a[3]\n"
	intercept  = "\nif r, e, done := simCall(trap, &a); done { return r, 0, e }\n"
)

var edits = []edit{
	// One thread, without preemption. A second one would race with it, and its stacks would shift the
	// heap. Addresses must repeat, because they decide the order of maps with pointer keys.
	{"runtime/proc.go", `const haveSysmon = GOARCH != "wasm"`, "const haveSysmon = false"},
	{"runtime/proc.go", "\tif procresize(procs) != nil {\n", "procs, numCPUStartup = 1, 1\n@"},
	{"runtime/proc.go", "\tdefaultGOMAXPROCSInit()\n", ""},
	{"runtime/proc.go", "func dolockOSThread() {\n", "@if true { return }\n"},

	// Goroutines and timers belong to the process that started them.
	{"runtime/runtime2.go", "\tbubble  *synctestBubble\n", "@sim *simProcess\n"},
	{"runtime/proc.go", "newg.bubble = callergp.bubble\n", "@newg.sim = callergp.sim\n"},
	{"runtime/proc.go", "\tgp.timer = nil\n", "@gp.sim = nil\n"},
	{"runtime/time.go", "\tisFake bool ", "sim *simProcess\nsimLag int64\n@"},
	{"runtime/time.go", "\tdelay := now - t.when\n", "@if t.simPostpone() { return }\nprocess := t.sim\nif process.isDead() { t.period = 0 }\n"},
	{"runtime/time.go", "\t\tgp.bubble = bubble\n", "@gp.sim = process\n"},
	{"runtime/time.go", "\t\tgp.bubble = nil\n", "@gp.sim = nil\n"},

	// The seed chooses the next goroutine.
	{"runtime/synctest.go", "bubble.now = synctestBaseTime\n", "@sim.bubble, sim.began = bubble, bubble.now\n"},
	{"runtime/synctest.go", "waitReasonSynctestRun, traceBlockSynctest, 0)\n", "@simIdle(gp)\n"},
	{"runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {\n", "@if gp.sim != nil { simQueue(gp); return }\n"},
	{"runtime/proc.go", "\t// Poll network.\n\t// This netpoll is only", "if gp := simNext(); gp != nil { return gp, false, false }\n@"},
	{"runtime/proc.go", "func Gosched() {\n", "@if getg().sim != nil { mcall(simYield); return }\n"},

	// Mutexes.
	{"sync/mutex.go", "\tmu isync.Mutex\n", "@owner int64\n"},
	{"sync/mutex.go", "\tm.mu.Lock()\n", "m.simOwn().simLock()\n"},
	{"sync/mutex.go", "\treturn m.mu.TryLock()\n", "return m.simOwn().simTryLock()\n"},
	{"sync/mutex.go", "\tm.mu.Unlock()\n", "m.simOwn().mu.Unlock()\n"},
	{"runtime/sema.go", "\treturn nanotime()\n", "return time_runtimeNano()\n"},

	// No entropy. Dragonboat seeds its election timeouts from the process ID, the host name and the time.
	// Protobuf reads the executable, whose path would shift the heap.
	{"runtime/rand.go", "\tglobalRand.state.Init(*seed)\n", "*seed = [32]byte{1}\n@"},
	{"runtime/vgetrandom_linux.go", "flags uint32) (ret int, supported bool) {\n", "@if true { return simRandom(p), true }\n"},
	{"syscall/zsyscall_linux_amd64.go", "func Getpid() (pid int) {\n", "@if true { return 1 << 30 }\n"},
	{"os/executable.go", "\treturn executable()\n", "return \"\", ErrNotExist\n"},
	{"os/sys.go", "\treturn hostname()\n", "return \"sim\", nil\n"},

	// Garbage is collected only by simIdle. The stacks of killed processes keep nothing alive. The
	// scavenger would run in real time.
	{"runtime/mgcscavenge.go", "func (s *scavengerState) wake() {\n", "@if true { return }\n"},
	{"runtime/mgcpacer.go", "func readGOGC() int32 {\n", "@if true { return -1 }\n"},
	{"runtime/mgcmark.go", "gp := work.stackRoots[i-work.baseStacks]\n", "@if gp.sim.isDead() { gp.gcscandone = true; return 0 }\n"},
	{"runtime/mem_linux.go", "\t// Disable huge pages if the GODEBUG for it is set.\n", "simMapped(v, n)\n@"},
	{"runtime/mcleanup.go", "arg S) Cleanup {\n", "@if true { return Cleanup{} }\n"},
	{"runtime/mfinal.go", "func SetFinalizer(obj any, finalizer any) {\n", "@if true { return }\n"},

	// Each process has its own clocks.
	{"runtime/time.go", "func time_runtimeNow() (sec int64, nsec int32, mono int64) {\n", "@if true { return simNow() }\n"},
	{"runtime/time.go", "func time_runtimeIsBubbled() bool {\n", "@if true { return true }\n"},
	{"time/time.go", "var startNano int64 = runtimeNano() - 1", "var startNano int64"},
	{"runtime/synctest.go", `throw("time went backwards")`, "next = bubble.now"},
	{"runtime/time.go", "\twhen := now + ns\n", "when, _ := simAdopt(t, now+ns, 0)\n"},
	{"runtime/time.go", "\tt.modify(when, period, f, arg, 0)\n\tt.init = true", "when, period = simAdopt(&t.timer, when, period)\n@"},
	{"runtime/time.go", "\treturn t.reset(when, period)\n", "when, period = simAdopt(&t.timer, when, period)\n@"},

	// The network and the kernel.
	{"net/dial.go", "DialContext(ctx context.Context, network, address string) (Conn, error) {\n", "@if true { return d.simDial(ctx, network, address) }\n"},
	{"net/dial.go", "Listen(ctx context.Context, network, address string) (Listener, error) {\n", "@if true { return SimListen(network, address) }\n"},
	{"syscall/syscall_linux.go", "func RawSyscall(trap, a1, a2, a3 uintptr) (r1, r2 uintptr, err Errno) {\n", intercept3},
	{"syscall/syscall_linux.go", "func Syscall(trap, a1, a2, a3 uintptr) (r1, r2 uintptr, err Errno) {\n", intercept3},
	{"syscall/syscall_linux.go", "func Syscall6(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {\n", intercept6},
	{"os/proc.go", "func Exit(code int) {\n", "@if syscall.SimExit != nil { syscall.SimExit(code) }\n"},
}
