package scale

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	sizeQuota = 32 << 20
	// quotaWriters write at most quotaRate bytes per second together.
	quotaWriters, quotaRate = 64, 8 << 20
)

// BenchmarkSizeQuota measures by how much the values that a namespace accepts exceed --max-size. The
// target is 10% plus one second of writes, which is 1 in the unit "of-target". Values of 1 KiB or
// more are stored in blob files. In the shared shard, a neighbor writes values of the other size.
func BenchmarkSizeQuota(b *testing.B) {
	nodes, _ := placeOpen(b, 3, &conclavev1.SetPlacementRequest{Replicas: 3, Balance: new(false)}, "--data-shards", "1")
	admin := nodes[0].dial(b, "default")
	created := 0
	for _, shard := range []string{"own", "shared"} {
		for _, sizes := range [][2]int{{900, 16 << 10}, {16 << 10, 900}} {
			b.Run(fmt.Sprintf("shard=%s/value=%d", shard, sizes[0]), func(b *testing.B) {
				created++
				name := fmt.Sprint("limited", created)
				if _, err := admin.CreateNamespaceWith(b.Context(), name, conclave.NamespaceOptions{MaxBytes: sizeQuota, OwnShard: shard == "own"}); err != nil {
					b.Fatal(err)
				}
				var neighbor sync.WaitGroup
				defer neighbor.Wait()
				ctx, stop := context.WithCancel(b.Context())
				defer stop()
				if shard == "shared" {
					neighbor.Go(func() {
						writeRandom(ctx, b, admin, name, sizes[1], 2*time.Millisecond, func(err error) {
							if err != nil {
								b.Errorf("the neighbor: %v", err)
							}
						})
					})
				}
				fillQuota(b, nodes[0].dial(b, name), sizes[0])
			})
		}
	}
}

// fillQuota writes until three seconds after the first rejection, because a reclaim may admit more.
func fillQuota(b *testing.B, c *conclave.Client, size int) {
	ctx, stop := context.WithTimeout(b.Context(), 40*time.Second)
	defer stop()
	var accepted atomic.Int64
	var rate float64 // bytes per second until the first rejection
	began := time.Now()
	rejected := sync.OnceFunc(func() {
		rate = float64(accepted.Load()) / time.Since(began).Seconds()
		time.AfterFunc(3*time.Second, stop)
	})
	var writers sync.WaitGroup
	for writer := range quotaWriters {
		writers.Go(func() {
			writeRandom(ctx, b, c, fmt.Sprint(writer), size, time.Duration(size*quotaWriters)*time.Second/quotaRate, func(err error) {
				switch {
				case err == nil:
					accepted.Add(int64(size))
				case errors.Is(err, conclave.ErrQuotaExceeded):
					rejected()
				default:
					b.Error(err)
					stop()
				}
			})
		})
	}
	writers.Wait()
	over := float64(accepted.Load() - sizeQuota)
	if rate == 0 || over < -sizeQuota/2 {
		b.Fatalf("%d bytes were accepted under a quota of %d; a put was rejected: %t", accepted.Load(), sizeQuota, rate > 0)
	}
	b.ReportMetric(100*over/sizeQuota, "overshoot-%")
	b.ReportMetric(over/(0.1*sizeQuota+rate), "of-target")
	b.ReportMetric(rate/(1<<20), "MiB/s")
}

// writeRandom puts incompressible values under new keys, at most one per interval, until ctx is done.
func writeRandom(ctx context.Context, b *testing.B, c *conclave.Client, prefix string, size int, interval time.Duration, done func(error)) {
	values := newRandomValues(size)
	for i, next := 0, time.Now(); pause.For(ctx, time.Until(next)) && ctx.Err() == nil; i++ {
		next = time.Now().Add(interval)
		_, err := c.Put(b.Context(), fmt.Sprint(prefix, "/", i), values())
		done(err)
	}
}

// newRandomValues returns a source of incompressible values for one goroutine.
func newRandomValues(size int) func() string {
	var seed [32]byte
	copy(seed[:], fmt.Sprint(rand.Uint64()))
	random, value := rand.NewChaCha8(seed), make([]byte, size)
	return func() string {
		_, _ = random.Read(value) // which cannot fail
		return string(value)
	}
}
