package workload

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// arrivals starts operations at random times, at a mean rate per second, until stop is done. It is an
// open loop: no operation waits for another one. It returns when all have ended.
func arrivals(stop context.Context, rate float64, operation func(number int)) {
	var running sync.WaitGroup
	defer running.Wait()
	gaps := rand.New(rand.NewPCG(30, 1))
	for number, next := 0, time.Now(); stop.Err() == nil; number++ {
		next = next.Add(time.Duration(gaps.ExpFloat64() / rate * float64(time.Second)))
		if wait := time.Until(next); wait <= 0 || pause.For(stop, wait) {
			running.Go(func() { operation(number) })
		}
	}
}

// openLoop measures the latency of arrivals during the window.
func (b *Bench) openLoop(ctx context.Context, rate float64, operation func(number int) error) {
	var mu sync.Mutex // protects recorder
	recorder := b.Recorder()
	b.Start(ctx)
	stop, cancel := context.WithCancel(ctx)
	go func() {
		<-b.Done()
		cancel()
	}()
	arrivals(stop, rate, func(number int) {
		began := time.Now()
		if err := operation(number); err != nil {
			b.Fail(err)
			return
		}
		took := time.Since(began)
		mu.Lock()
		defer mu.Unlock()
		recorder.Done(took)
	})
	<-b.Done()
}

// inBackground runs arrivals until the returned function is called, which waits for their end.
func inBackground(ctx context.Context, rate float64, operation func(number int)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { arrivals(ctx, rate, operation) })
	return func() {
		cancel()
		running.Wait()
	}
}
