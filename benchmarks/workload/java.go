package workload

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/internal/pause"
)

// javaPath has contenders/java/Contender.java, which `make bench` compiles. Its modes are:
//
//	cycle THREADS WARMUP DURATION  prints the cycles per second, their median time, and the CPU time of each
//	threads HOLDERS DURATION       prints the most threads of the client while each holder keeps a lock
//	hold GRACE                     takes each lock whose name it reads, and then prints that name
//
// The arguments' times are in milliseconds.
const javaPath = "contenders/java/target/classes:contenders/java/target/dependency/*:../clients/java/conclave-client/target/conclave-client.jar"

// java compares the Java client with Curator and Redisson. All threads of a process share one client.
func java() (all []Workload) {
	cycles := func(threads int) func(context.Context, *Bench) error {
		return func(ctx context.Context, b *Bench) error {
			warmup := 10 * b.Warmup // Java compiles meanwhile
			return runJava(ctx, b, []string{"rate", "median_ms", "cpu_us"}, "cycle", threads, warmup.Milliseconds(), b.Duration.Milliseconds())
		}
	}
	threads := func(ctx context.Context, b *Bench) error {
		return runJava(ctx, b, []string{"threads"}, "threads", b.Size, b.Duration.Milliseconds())
	}
	cpu := extra("cpu_us", "client CPU time", "µs")
	for _, w := range []Workload{
		{Name: "lock-1", Title: "Java, lock and unlock, 1 thread", Run: cycles(1), Figures: []Figure{extra("median_ms", "median latency", "ms"), cpu}},
		{Name: "mutex-32", Title: "Java, one lock, 32 threads", Run: cycles(32), Figures: []Figure{extra("rate", "throughput", "/s"), cpu}},
		{Name: "takeover", Title: "Java, next holder of a lock", Run: javaTakeover, Size: 9,
			Figures: []Figure{extra("median_ms", "median", "ms"), extra("longest_ms", "longest", "ms")}},
		{Name: "threads", Title: "Java, 1,000 threads hold 1,000 locks", Run: threads, Size: 1000, Duration: takeoverTTL,
			Figures: []Figure{extra("threads", "threads of the client", "")}},
	} {
		w.Group, w.Nodes = "java", 1
		curator, redisson := w, w
		curator.Name, curator.Peer, curator.Against = "java-curator-"+w.Name, "curator", "Curator 5.9"
		redisson.Name, redisson.Peer, redisson.Against = "java-redisson-"+w.Name, "redis", "Redisson"
		all = append(all, curator, redisson)
	}
	return all
}

// jvm is a running Contender.
type jvm struct {
	cmd    *exec.Cmd
	input  io.Writer
	output *bufio.Reader
}

func startJava(ctx context.Context, b *Bench, args ...any) (*jvm, error) {
	cmd := exec.CommandContext(ctx, "java", "-cp", javaPath, "Contender", b.Cluster.System(), b.Cluster.Endpoints()[0])
	for _, arg := range args {
		cmd.Args = append(cmd.Args, fmt.Sprint(arg))
	}
	cmd.Stderr = os.Stderr
	input, err1 := cmd.StdinPipe()
	output, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	return &jvm{cmd, input, bufio.NewReader(output)}, cmd.Start()
}

func (j *jvm) close() {
	_ = j.cmd.Process.Kill() // it may have ended
	_ = j.cmd.Wait()         // it reports the signal
}

func (j *jvm) read(value any) error {
	if _, err := fmt.Fscan(j.output, value); err != nil {
		return fmt.Errorf("the contender has stopped (see README.md for what it needs): %w", err)
	}
	return nil
}

// runJava stores the numbers that a mode prints as figures.
func runJava(ctx context.Context, b *Bench, figures []string, args ...any) error {
	j, err := startJava(ctx, b, args...)
	if err != nil {
		return err
	}
	defer j.close()
	for _, figure := range figures {
		var value float64
		if err := j.read(&value); err != nil {
			return err
		}
		b.Extra[figure] = value
	}
	return nil
}

// javaTakeover kills one JVM after the other, while another waits for its lock.
func javaTakeover(ctx context.Context, b *Bench) error {
	successor, err := startJava(ctx, b, "hold", takeoverGrace.Milliseconds())
	if err != nil {
		return err
	}
	defer successor.close()
	if err := successor.take("first"); err != nil {
		return err
	}
	took := make([]float64, b.Size)
	for i := range took {
		// The delay varies the time since the last renewal.
		if took[i], err = killJavaHolder(ctx, b, successor, fmt.Sprint("lock", i), time.Second+time.Duration(i)*3*killInterval); err != nil {
			return err
		}
	}
	b.Extra["median_ms"], b.Extra["longest_ms"] = measure.Median(took), slices.Max(took)
	return nil
}

// take returns once the process holds a lock.
func (j *jvm) take(name string) error {
	if _, err := fmt.Fprintln(j.input, name); err != nil {
		return err
	}
	return j.read(new(string))
}

// killJavaHolder returns the milliseconds until the successor has the lock of a new process.
func killJavaHolder(ctx context.Context, b *Bench, successor *jvm, name string, delay time.Duration) (float64, error) {
	holder, err := startJava(ctx, b, "hold", takeoverGrace.Milliseconds())
	if err != nil {
		return 0, err
	}
	defer holder.close()
	if err := holder.take(name); err != nil {
		return 0, err
	}
	passed := make(chan error, 1)
	go func() { passed <- successor.take(name) }()
	pause.For(ctx, delay)
	if len(passed) > 0 {
		return 0, errors.Join(errors.New("the wait has ended while the holder was alive"), <-passed)
	}
	killed := time.Now()
	if err := holder.cmd.Process.Kill(); err != nil {
		return 0, err
	}
	err = <-passed
	return time.Since(killed).Seconds() * 1000, err
}
