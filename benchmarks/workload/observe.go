package workload

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/conclavehq/conclave/benchmarks/system"
)

// sampleEvery is the time between two readings of the servers' anonymous memory, and between two
// puts of the client that observes stalls.
const sampleEvery = 5 * time.Millisecond

// observe runs an operation, and records its duration and CPU time, the servers' anonymous memory,
// and the longest that a concurrent put waited.
func (b *Bench) observe(ctx context.Context, operation func(system.Bulk) error) error {
	bulk, ok := b.Client(0).(system.Bulk)
	if !ok {
		return errors.New("this system has no bulk operations")
	}
	var longest time.Duration
	err := b.sampleMemory(func() error { return operation(bulk) }, func() error {
		began := time.Now()
		_, err := b.Client(1).Put(ctx, "observer", strings.Repeat("v", valueSize))
		longest = max(longest, time.Since(began))
		return err
	})
	b.Extra["longest_put_ms"] = longest.Seconds() * 1000
	return err
}

// sampleMemory is observe without the puts. It runs further samplers meanwhile.
func (b *Bench) sampleMemory(operation func() error, samplers ...func() error) error {
	before, err1 := b.Cluster.Anonymous()
	usage, err2 := b.Cluster.Usage()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	peak := before
	samplers = append(samplers, func() error {
		now, err := b.Cluster.Anonymous()
		peak = max(peak, now)
		return err
	})
	done, failed := make(chan struct{}), make([]error, len(samplers))
	var sampling sync.WaitGroup
	for i, sample := range samplers {
		sampling.Go(func() {
			for failed[i] = sample(); failed[i] == nil; failed[i] = sample() {
				select {
				case <-time.After(sampleEvery):
				case <-done:
					return
				}
			}
		})
	}
	began := time.Now()
	err := operation()
	b.Extra["seconds"] = time.Since(began).Seconds()
	close(done)
	sampling.Wait()
	after, err2 := b.Cluster.Usage()
	b.Extra["cpu_seconds"] = (after.CPU - usage.CPU).Seconds()
	b.Extra["anon_peak_mib"], b.Extra["anon_growth_mib"] = mib(peak), mib(peak-before)
	return errors.Join(err, err2, errors.Join(failed...))
}
