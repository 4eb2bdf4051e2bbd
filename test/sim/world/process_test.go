//go:build linux && amd64

package world_test

import (
	"context"
	cryptorand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/sim/simtest"
	"github.com/conclavehq/conclave/test/sim/world"
)

func TestMain(m *testing.M) { simtest.Main(m) }

// elapse lets simulated time pass.
func elapse(d time.Duration) { pause.For(context.Background(), d) }

func start(h *world.Host, main func()) *world.Process {
	return h.Start(world.Program{Main: func(context.Context) int { main(); return 0 }})
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func TestPauseAndKill(t *testing.T) {
	simtest.Run(t, func(w *world.World) {
		ticks := 0
		p := start(w.NewHost(), func() {
			defer t.Error("a deferred function ran")
			time.AfterFunc(time.Hour, func() { t.Error("a timer of the killed process ran") })
			for range time.Tick(time.Second) {
				go func() { ticks++ }()
			}
		})
		elapse(time.Second / 2)
		for _, step := range []struct {
			signal syscall.Signal
			want   int
		}{{syscall.SIGTERM, 10}, {syscall.SIGSTOP, 10}, {syscall.SIGCONT, 22}, {syscall.SIGKILL, 22}, {syscall.SIGCONT, 22}} {
			p.Signal(step.signal)
			if elapse(10 * time.Second); ticks != step.want {
				t.Errorf("%d ticks after %v, want %d", ticks, step.signal, step.want)
			}
		}
		if elapse(time.Hour); p.Wait().Signal() != syscall.SIGKILL {
			t.Errorf("the status is %v", p.Wait())
		}
	})
}

func TestExit(t *testing.T) {
	simtest.Run(t, func(w *world.World) {
		polite := w.NewHost().Start(world.Program{Main: func(ctx context.Context) int { <-ctx.Done(); return 5 }})
		polite.Signal(syscall.SIGTERM)
		if a, b := polite.Wait().ExitStatus(), start(w.NewHost(), func() { os.Exit(7) }).Wait().ExitStatus(); a != 5 || b != 7 {
			t.Errorf("the exit codes are %d and %d", a, b)
		}
	})
}

// A process is killed while one of its goroutines is about to log.
func TestKilledProcessLeavesOutputUsable(t *testing.T) {
	out, ok := simtest.Output(t, 1, func(w *world.World) {
		start(w.NewHost(), func() { fmt.Println("too late") }).Signal(syscall.SIGKILL)
		elapse(time.Second)
	})
	if !ok || strings.Contains(out, "too late") {
		t.Error(out)
	}
}

func TestSuspend(t *testing.T) {
	simtest.Run(t, func(w *world.World) {
		var got string
		p := start(w.NewHost(), func() {
			began, unwatched := time.Now(), time.After(20*time.Second)
			elapse(10 * time.Second)
			<-unwatched
			var boot unix.Timespec
			check(unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot))
			got = fmt.Sprint(time.Since(began).Round(time.Second), time.Since(began.Round(0)).Round(time.Second), boot.Sec)
		})
		elapse(time.Second)
		p.Suspend(time.Minute)
		if p.Wait(); got != "20s 1m20s 80" {
			t.Errorf("monotonic, wall-clock and boot time: %s", got)
		}
	})
}

func TestClocks(t *testing.T) {
	simtest.Run(t, func(w *world.World) {
		var monotonic, wall time.Duration
		p := w.NewHost().Start(world.Program{Drift: 250_000, Main: func(context.Context) int {
			began := time.Now()
			elapse(100 * time.Second)
			monotonic, wall = time.Since(began), time.Since(began.Round(0))
			return 0
		}})
		elapse(time.Second)
		p.MoveWallClock(time.Hour)
		p.Wait()
		const ms = time.Millisecond
		if got := fmt.Sprint(world.Now().Round(ms), monotonic.Round(ms), wall.Round(ms)); got != "1m20s 1m40s 1h1m40s" {
			t.Errorf("true, monotonic and wall-clock time: %s", got)
		}
	})
}

var (
	global  sync.Mutex
	pointer unsafe.Pointer
)

func holdGlobal() {
	global.Lock()
	defer global.Unlock()
	elapse(time.Second)
}

func TestTimePassesUnderAMutex(t *testing.T) {
	simtest.Run(t, func(*world.World) {
		var all sync.WaitGroup
		for range 3 {
			all.Go(holdGlobal)
		}
		if all.Wait(); world.Now().Round(time.Second) != 3*time.Second {
			t.Errorf("it took %v", world.Now())
		}
	})
}

func TestSharedMutexFailsTheRun(t *testing.T) {
	out, ok := simtest.Output(t, 1, func(w *world.World) {
		start(w.NewHost(), holdGlobal)
		holdGlobal()
	})
	if ok || !strings.Contains(out, "LocalMutex") || !strings.Contains(out, "holdGlobal") {
		t.Error(out)
	}
}

func TestLocalVariables(t *testing.T) {
	simtest.Run(t, func(w *world.World) {
		world.LocalMutex(&global)
		world.LocalPointer(&pointer)
		sum := 0
		for i := range 4 {
			start(w.NewHost(), func() {
				pointer = unsafe.Pointer(new(1 << i))
				holdGlobal()
				sum += *(*int)(pointer)
			})
		}
		if elapse(1500 * time.Millisecond); sum != 15 || pointer != nil {
			t.Errorf("the sum is %d, and the first process has %v", sum, pointer)
		}
	})
}

func TestSpinningFailsTheRun(t *testing.T) {
	out, ok := simtest.Output(t, 1, func(*world.World) {
		for {
			runtime.Gosched()
		}
	})
	if ok || !strings.Contains(out, "goroutines spin") {
		t.Error(out)
	}
}

func allocateForever(*world.World) {
	for {
		pointer = unsafe.Pointer(new([1 << 30]byte)) // its pages are never touched
	}
}

func TestMemoryIsBounded(t *testing.T) {
	out, ok := simtest.Output(t, 1, allocateForever)
	if ok || !strings.Contains(out, "simulator: the run needs more than 8 GiB") || !strings.Contains(out, "allocateForever") {
		t.Error(out)
	}
}

// The run allocates enough for several garbage collections.
func TestSeedDecidesEverything(t *testing.T) {
	run := func(seed uint64) []string {
		out, ok := simtest.Output(t, seed, func(w *world.World) {
			var (
				all                      sync.WaitGroup
				locked, selected, ranged []int
			)
			closed, byAddress := make(chan int), make(map[*[1 << 10]byte]int)
			close(closed)
			for i := range 64 {
				all.Go(func() {
					elapse(time.Duration(i % 8))
					global.Lock()
					defer global.Unlock()
					pointer = unsafe.Pointer(new([8 << 20]byte))
					locked, byAddress[new([1 << 10]byte)] = append(locked, i), i
					select {
					case <-closed:
						selected = append(selected, len(locked))
					case <-closed:
					}
				})
			}
			all.Wait()
			for _, i := range byAddress {
				ranged = append(ranged, i)
			}
			fmt.Printf("|%v|%v|%v|%v|%v|%v", locked, selected, ranged, rand.Int(), cryptorand.Text(), w.Trace())
		})
		if !ok {
			t.Fatal(out)
		}
		return strings.Split(out, "|")[1:]
	}
	first, again, other := run(1), run(1), run(2)
	for i, name := range []string{"scheduling", "select", "map order", "math/rand", "crypto/rand", "trace"} {
		if first[i] != again[i] || first[i] == other[i] {
			t.Errorf("%s: one seed gave %s and %s, another %s", name, first[i], again[i], other[i])
		}
	}
}
