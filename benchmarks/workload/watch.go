package workload

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/benchmarks/measure"
)

const (
	watchers     = 1000
	watchPrefix  = "w"
	watchPutRate = 100
	watchPutters = 16
	watchKeys    = 100
	// settleWithin bounds how long the last watcher may be behind.
	settleWithin = 30 * time.Second
)

var errWatcherBehind = fmt.Errorf("a watcher had not seen the last write %s after it", settleWithin)

// watches: one prefix, many watchers.
func watches() []Workload {
	return []Workload{
		{
			Name: "watch-delay", Title: "100 puts a second reach 1,000 watchers", Nodes: 1, Figures: []Figure{P99},
			Run: func(ctx context.Context, b *Bench) error { return fanOut(ctx, b, watchers, steadyPuts, true) },
		},
		{
			Name: "watch-saturation", Title: "Events delivered to 1,000 watchers, 16 writers", Nodes: 1, Figures: []Figure{Rate},
			Run: func(ctx context.Context, b *Bench) error { return fanOut(ctx, b, watchers, busyPuts, false) },
		},
	}
}

// fanOut has watchers follow what write does. When settle is true, every watcher
// has to see the last write in the end.
func fanOut(ctx context.Context, b *Bench, n int, write func(context.Context, *Bench, time.Time), settle bool) error {
	from, err := b.Client(0).Put(ctx, watchPrefix, stamped(0, newInput(0)))
	if err != nil {
		return err
	}
	var (
		since        = time.Now()
		watching     sync.WaitGroup
		ready, ended atomic.Int64
		watch, stop  = context.WithCancel(ctx)
	)
	for i := range n {
		recorder := b.Recorder()
		watching.Go(func() {
			first := true
			b.Fail(b.Client(i).Watch(watch, watchPrefix, from, func(value string) {
				if first {
					first = false
					ready.Add(1)
					return
				}
				switch at, isPut := stampOf(value); {
				case isPut:
					seen(b.Window, recorder, time.Since(since)-at)
				default:
					ended.Add(1)
				}
			}))
		})
	}
	defer watching.Wait()
	defer stop()
	if !reached(ctx, &ready, n) {
		return errors.New("the watchers did not begin")
	}
	b.Start(ctx)
	write(ctx, b, since)
	<-b.Done()
	if _, err := b.Client(0).Put(ctx, watchPrefix, lastValue); err != nil {
		return err
	}
	if settle && !reached(ctx, &ended, n) {
		return errWatcherBehind
	}
	return nil
}

func seen(w *measure.Window, recorder *measure.Recorder, delay time.Duration) {
	if w.Measuring() {
		recorder.Done(delay)
	}
}

// reached waits until a counter has come to n.
func reached(ctx context.Context, counter *atomic.Int64, n int) bool {
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for counter.Load() < int64(n) {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}

// steadyPuts writes at a fixed rate, whether earlier writes are done or not.
func steadyPuts(ctx context.Context, b *Bench, since time.Time) {
	var writing sync.WaitGroup
	defer writing.Wait()
	tick := time.NewTicker(time.Second / watchPutRate)
	defer tick.Stop()
	in := newInput(0)
	for {
		select {
		case <-b.Done():
			return
		case due := <-tick.C:
			at, body := watchPrefix+in.key(watchKeys)[1:], stamped(due.Sub(since), in)
			writing.Go(func() {
				_, err := b.Client(0).Put(ctx, at, body)
				b.Fail(err)
			})
		}
	}
}

// busyPuts writes as fast as a few callers can.
func busyPuts(ctx context.Context, b *Bench, since time.Time) {
	var writing sync.WaitGroup
	defer writing.Wait()
	for caller := range watchPutters {
		client, in := b.Client(caller), newInput(caller)
		writing.Go(func() {
			for !b.Over() {
				_, err := client.Put(ctx, watchPrefix+in.key(watchKeys)[1:], stamped(time.Since(since), in))
				b.Fail(err)
			}
		})
	}
}

// lastValue ends a watcher.
const lastValue = "last"

// stamped returns a value that carries a time.
func stamped(at time.Duration, in input) string {
	stamp := strconv.FormatInt(int64(at), 10) + " "
	return stamp + in.value()[len(stamp):]
}

// stampOf returns the time of a value, and false for lastValue.
func stampOf(value string) (time.Duration, bool) {
	stamp, _, ok := strings.Cut(value, " ")
	n, err := strconv.ParseInt(stamp, 10, 64)
	return time.Duration(n), ok && err == nil
}
