package scale

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// BenchmarkAgainstBaseline compares clusters without placement with those of the program that
// CONCLAVE_TEST_BASELINE names. Both run at the same time, and the load alternates between them in short
// turns, so that changes in the machine's speed affect both alike.
func BenchmarkAgainstBaseline(b *testing.B) {
	baseline := os.Getenv("CONCLAVE_TEST_BASELINE")
	if baseline == "" {
		b.Skip("needs CONCLAVE_TEST_BASELINE")
	}
	value := strings.Repeat("v", 100)
	operations := map[string]func(context.Context, *conclave.Client, string) error{
		"put": func(ctx context.Context, c *conclave.Client, key string) error {
			_, err := c.Put(ctx, key, value)
			return err
		},
		"get": func(ctx context.Context, c *conclave.Client, _ string) error {
			_, err := c.Get(ctx, "k")
			return err
		},
	}
	for _, load := range []struct {
		operation      string
		nodes, callers int
	}{{"put", 1, 1}, {"put", 1, 256}, {"get", 1, 256}, {"put", 3, 1}, {"put", 3, 256}, {"get", 3, 256}} {
		b.Run(fmt.Sprintf("%s/nodes=%d/callers=%d", load.operation, load.nodes, load.callers), func(b *testing.B) {
			sides := []*side{newSide(b, baseline, load.nodes), newSide(b, launch.Conclave.Path(b), load.nodes)}
			for turn := range 200 {
				sides[(turn+1)/2%2].turn(b, load.callers, operations[load.operation]) // A B B A
			}
			b.ReportMetric(sides[1].rate()/sides[0].rate(), "rate-ratio")
		})
	}
}

// side is one of the compared clusters.
type side struct {
	client *conclave.Client
	nodes  []openNode
	done   atomic.Int64
	took   time.Duration
}

func newSide(b *testing.B, program string, size int, flags ...string) *side {
	var endpoints []string
	nodes := startProgram(b, program, size, func(int) []string { return flags })
	for _, n := range nodes {
		endpoints = append(endpoints, n.ClientURL)
	}
	c, err := conclave.Dial(b.Context(), endpoints)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close() })
	if _, err := c.Put(b.Context(), "k", "v"); err != nil {
		b.Fatal(err)
	}
	return &side{client: c, nodes: nodes}
}

func (s *side) turn(b *testing.B, callers int, operation func(context.Context, *conclave.Client, string) error) {
	began := time.Now()
	var running sync.WaitGroup
	for i := range callers {
		running.Go(func() {
			for key := fmt.Sprint("key", i); time.Since(began) < 100*time.Millisecond; s.done.Add(1) {
				if err := operation(b.Context(), s.client, key); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	s.took += time.Since(began)
}

func (s *side) rate() float64 { return float64(s.done.Load()) / s.took.Seconds() }
