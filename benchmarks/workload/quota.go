package workload

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	sizeQuota = 32 << 20
	// quotaWriters write at most quotaRate bytes per second together.
	quotaWriters, quotaRate = 64, 8 << 20
)

// quotas measure by how much a namespace exceeds --max-size, which docs/tenants.md gives in seconds of writes.
// Values of 1 KiB or more are stored in blob files. In a shared shard, a neighbor writes values of the other size.
func quotas() (all []Workload) {
	for _, shard := range []string{"own", "shared"} {
		for _, sizes := range [][2]int{{900, 16 << 10}, {16 << 10, 900}} {
			all = append(all, Workload{
				Name: fmt.Sprintf("quota-%s-%d", shard, sizes[0]), Title: fmt.Sprintf("Size quota, %s shard, values of %s", shard, many(sizes[0], "byte")),
				Group: "quota", Nodes: 3, Zones: 3, Alone: true, Flags: []string{"--data-shards=1"},
				Figures: []Figure{extra("over_percent", "excess", "%"), extra("over_seconds", "excess in writes", "s")},
				Run: func(ctx context.Context, b *Bench) error {
					return exceedQuota(ctx, b, shard == "own", sizes[0], sizes[1])
				},
			})
		}
	}
	return all
}

// exceedQuota writes for one window after the first rejection, because a reclaim may admit more.
func exceedQuota(ctx context.Context, b *Bench, ownShard bool, size, neighborSize int) error {
	p := newPlaced(b)
	defer p.close()
	if err := p.build(ctx, 1, 1); err != nil {
		return err
	}
	if _, err := p.clients[0].CreateNamespaceWith(ctx, "limited", conclave.NamespaceOptions{MaxBytes: sizeQuota, OwnShard: ownShard}); err != nil {
		return err
	}
	limited, err := conclave.Dial(ctx, b.Cluster.Endpoints(), conclave.WithNamespace("limited"))
	if err != nil {
		return err
	}
	defer limited.Close()

	writing, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	var writers sync.WaitGroup
	write := func(c *conclave.Client, size int, interval time.Duration, done func(error)) {
		writers.Go(func() {
			for next, value := time.Now(), make([]byte, size); pause.For(writing, time.Until(next)) && writing.Err() == nil; {
				next = time.Now().Add(interval)
				_, _ = rand.Read(value) // which cannot fail
				_, err := c.Put(ctx, rand.Text()[:10], string(value))
				done(err)
			}
		})
	}
	if !ownShard {
		write(p.clients[0], neighborSize, 2*time.Millisecond, b.Fail)
	}
	var accepted atomic.Int64
	var rate float64 // bytes per second until the first rejection
	began := time.Now()
	rejected := sync.OnceFunc(func() {
		rate = float64(accepted.Load()) / time.Since(began).Seconds()
		time.AfterFunc(b.Duration, stop)
	})
	for range quotaWriters {
		write(limited, size, time.Duration(size*quotaWriters)*time.Second/quotaRate, func(err error) {
			switch {
			case err == nil:
				accepted.Add(int64(size))
			case errors.Is(err, conclave.ErrQuotaExceeded):
				rejected()
			default:
				b.Fail(err)
				stop()
			}
		})
	}
	writers.Wait()
	over := float64(accepted.Load() - sizeQuota)
	if rate == 0 || over < -sizeQuota/2 {
		return fmt.Errorf("%d bytes were accepted under a quota of %d; a put was rejected: %t", accepted.Load(), sizeQuota, rate > 0)
	}
	b.Extra["over_percent"], b.Extra["over_seconds"] = 100*over/sizeQuota, over/rate
	return nil
}
