package scale

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// fill writes incompressible values of a size.
func (s *side) fill(b *testing.B, total, size int) {
	const writers = 64
	var writing sync.WaitGroup
	for w := range writers {
		writing.Go(func() {
			random, value := rand.NewChaCha8([32]byte{byte(w)}), make([]byte, size)
			for i := range total / size / writers {
				_, _ = random.Read(value)
				if _, err := s.client.Put(b.Context(), fmt.Sprint("fill/", size, "/", i, "/", w), string(value)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	writing.Wait()
}

// useLeader makes the first node lead, and the client call only that one. Forwarding would cost more than a scrub.
func (s *side) useLeader(b *testing.B) {
	c, err := conclave.Dial(b.Context(), []string{s.nodes[0].ClientURL}, conclave.WithFixedEndpoints())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close() })
	s.client = c
	testkit.Eventually(b, patience, func(context.Context) error { return c.MoveLeader(b.Context(), "n1", 0) })
}

func (s *side) signal(b *testing.B, signal syscall.Signal) {
	for _, n := range s.nodes {
		if err := syscall.Kill(n.PID(), signal); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkScrub compares the puts of three nodes that scrub without a pause with those of three that never do.
// The cluster that starts first is about 2% faster, so it measures both orders.
func BenchmarkScrub(b *testing.B) {
	b.ReportMetric(math.Sqrt(compareScrubs(b, "0", "1ms")/compareScrubs(b, "1ms", "0")), "rate-ratio")
}

// compareScrubs returns the rate of puts with the second interval, divided by that with the first. Each cluster
// is frozen outside its turns.
func compareScrubs(b *testing.B, intervals ...string) float64 {
	var sides []*side
	for _, interval := range intervals {
		s := newSide(b, launch.Conclave.Path(b), 3, "--corrupt-check-time", interval, "--election-timeout", "3000")
		s.useLeader(b)
		s.fill(b, 8<<20, 256)
		s.fill(b, 16<<20, 16<<10)
		b.Cleanup(func() { s.signal(b, syscall.SIGCONT) })
		sides = append(sides, s)
	}
	value := strings.Repeat("v", 100)
	for turn := range 400 {
		i := (turn + 1) / 2 % 2
		sides[1-i].signal(b, syscall.SIGSTOP)
		sides[i].signal(b, syscall.SIGCONT)
		sides[i].turn(b, 256, func(ctx context.Context, c *conclave.Client, key string) error {
			_, err := c.Put(ctx, key, value)
			return err
		})
	}
	sides[0].signal(b, syscall.SIGSTOP)
	return sides[1].rate() / sides[0].rate()
}

// BenchmarkRebuild measures the slowest put and get, in the same shard and in another, of clients of a follower
// while it rebuilds 1 GiB.
func BenchmarkRebuild(b *testing.B) {
	s := newSide(b, launch.Conclave.Path(b), 3, "--memory-limit", "1GiB")
	n := s.nodes[2]
	_, err := s.client.CreateNamespace(b.Context(), "other")
	testkit.Must(b, errors.Join(err, s.client.MoveLeader(b.Context(), "n1", 0)))
	s.fill(b, 1<<30, 16<<10)
	pause.For(b.Context(), 30*time.Second) // for compactions
	loading, stop := context.WithCancel(b.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	for _, namespace := range []string{"default", "other"} {
		c, err := conclave.Dial(loading, []string{n.ClientURL}, conclave.WithNamespace(namespace), conclave.WithFixedEndpoints())
		testkit.Must(b, err)
		b.Cleanup(func() { _ = c.Close() })
		load.Go(func() { b.ReportMetric(slowest(loading, b, c).Seconds()*1000, namespace+"-max-ms") })
	}
	blobs, err := filepath.Glob(filepath.Join(n.Dir, "sm/2-*/db-*/*.blob"))
	testkit.Must(b, err)
	testkit.Must(b, os.Truncate(blobs[0], 100))
	began := time.Now()
	_, err = s.client.CompareHashes(b.Context())
	testkit.Must(b, err)
	testkit.Eventually(b, patience, func(context.Context) error {
		if !strings.Contains(n.Output(), "was rebuilt") {
			return errors.New(n.Tail())
		}
		return nil
	})
	b.ReportMetric(time.Since(began).Seconds(), "rebuild-s")
	pause.For(b.Context(), 3*time.Second) // until it serves
}

// slowest returns the duration of the slowest put or get until ctx is done.
func slowest(ctx context.Context, b *testing.B, c *conclave.Client) (longest time.Duration) {
	for pause.For(ctx, 5*time.Millisecond) {
		began := time.Now()
		_, put := c.Put(b.Context(), "k", "v")
		between := time.Now()
		_, get := c.Get(b.Context(), "k")
		if longest = max(longest, between.Sub(began), time.Since(between)); put != nil || get != nil {
			b.Error(put, get)
			break
		}
	}
	return longest
}
