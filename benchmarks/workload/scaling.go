package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/conclavehq/conclave/benchmarks/system"
)

// scalingCase is an operation whose CPU time is compared at two sizes.
type scalingCase struct {
	name, title string
	prepare     scenario
	// size is the smaller size. The larger one is ten times that.
	size int
	// calls is the number of repetitions of an operation whose cost must not depend on the size. It
	// is 0 for an operation that may be linear, and runs once.
	calls int
	// inClient compares the client's CPU time instead of the node's.
	inClient bool
}

var scalingCases = []scalingCase{
	{name: "compact", title: "compact %s versions", prepare: compactVersions, size: 100_000},
	{name: "delete", title: "delete a prefix of %s keys", prepare: deletePrefix, size: 50_000},
	{name: "all", title: "Client.All of %s keys", prepare: listAll, size: 30_000},
	{name: "etcd-list", title: "etcd list of %s keys in pages of 500", prepare: listPages, size: 10_000},
	{name: "count", title: "count %s keys", prepare: countKeys, size: 10_000},
	{name: "first-page", title: "first page of %s values of 256 KiB", prepare: firstPage, size: 80, calls: 20},
	{name: "past", title: "list 1,000 keys at a revision, with %s old versions", prepare: listPast, size: 50_000, calls: 200},
	{name: "etcd-lock", title: "etcd-style lock after %s deleted keys", prepare: lockAfterDeletes, size: 10_000, calls: 1000},
	{name: "stats", title: "statistics of an empty queue after %s jobs", prepare: emptyQueueStats, size: 10_000, calls: 2000},
	{name: "mutex-list", title: "empty list of mutexes after %s names", prepare: emptyMutexList, size: 5000, calls: 2000},
	{name: "enqueue", title: "enqueue %s jobs", prepare: enqueueBacklog, size: 100_000},
	{name: "claim", title: "claim and ack 100 of %s jobs", prepare: claimAndAck, size: 100_000, calls: 50},
	{name: "claim-all", title: "one session claims %s jobs", prepare: claimAll, size: 10_000, inClient: true},
	{name: "end-holds", title: "end a session with %s locks and keys", prepare: endWithHolds, size: 10_000},
	{name: "end-claims", title: "end a session with %s claims", prepare: endWithClaims, size: 10_000},
	{name: "rebalance", title: "the second half of %s members joins", prepare: rebalance, size: 100},
	{name: "chain", title: "lock at the end of a chain of %s waits", prepare: chain, size: 100},
	{name: "semaphore", title: "nested lock of a semaphore whose %s holders wait", prepare: nestedSemaphore, size: 100},
	{name: "turns", title: "%s waiters take turns at a mutex", prepare: takeTurns, size: 1000},
	{name: "barrier", title: "%s new sessions enter a barrier", prepare: enterBarrier, size: 100},
	{name: "readers", title: "%s new sessions take a read lock", prepare: takeReadLocks, size: 1000},
	{name: "holds", title: "lock in a session with %s holds", prepare: lockWithHolds, size: 5000, calls: 1000, inClient: true},
	{name: "change", title: "change one of %s instances", prepare: changeInstance, size: 1000, calls: 1000, inClient: true},
	{name: "pick", title: "pick among %s instances", prepare: pickInstance, size: 1000, calls: 200_000, inClient: true},
}

// scaling compares the cost of operations at two sizes.
func scaling() []Workload {
	var all []Workload
	for _, c := range scalingCases {
		figure := "node"
		if c.inClient {
			figure = "client"
		}
		expected := "linear"
		if c.calls > 0 {
			expected = "constant"
		}
		all = append(all, Workload{
			Name: "scaling-" + c.name, Title: fmt.Sprintf(c.title, grouped(10*c.size)),
			Group: "scaling", Nodes: 1, Alone: true, Run: c.run,
			Figures: []Figure{extra("tenfold_ratio", figure+" CPU time ÷ that at a tenth of the size ("+expected+")", "")},
		})
	}
	return all
}

func (c scalingCase) run(ctx context.Context, b *Bench) error {
	small, err := c.measure(ctx, b, c.size)
	if err != nil {
		return err
	}
	if err := b.Cluster.Reset(ctx); err != nil {
		return err
	}
	large, err := c.measure(ctx, b, 10*c.size)
	b.Extra["cpu_ms"], b.Extra["tenfold_ratio"] = large.Seconds()*1000/float64(max(c.calls, 1)), float64(large)/float64(small)
	return err
}

// measure returns the CPU time of the operation at one size.
func (c scalingCase) measure(ctx context.Context, b *Bench, size int) (cpu time.Duration, err error) {
	clock := b.Cluster.CPU
	if c.inClient {
		clock = func() (time.Duration, error) { return system.ProcessCPU(os.Getpid()) }
	}
	err = withStage(ctx, b, func(s *stage) error {
		do, err := c.prepare(s, size)
		if err != nil {
			return err
		}
		if _, err := b.settle(ctx); err != nil {
			return err
		}
		runtime.GC() // of the preparation's garbage
		before, err := clock()
		for i := 0; i < max(c.calls, 1) && err == nil; i++ {
			err = do()
		}
		after, clockErr := clock()
		cpu = after - before
		return errors.Join(err, clockErr)
	})
	return cpu, err
}

// expect returns err, or else an error if a result has the wrong size.
func expect(what string, got, want int, err error) error {
	if err == nil && got != want {
		return fmt.Errorf("got %d %s, want %d", got, what, want)
	}
	return err
}
