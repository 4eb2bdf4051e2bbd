package profile

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
)

// Nodes stay within the smallest memory limit while more than that is written.
func TestNodesStayWithinMemoryLimit(t *testing.T) {
	testtier.Slow(t)
	const limit, callers, valueBytes = 128 << 20, 32, 16 << 10
	c := ForTest(t, Config{Flags: []string{"--memory-limit", fmt.Sprint(limit)}})
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var sampling, writing sync.WaitGroup
	for _, n := range c.Nodes {
		sampling.Go(func() {
			var peak int64
			for pause.For(ctx, 10*time.Millisecond) {
				bytes, err := n.AnonymousBytes()
				if err != nil {
					t.Errorf("%s: %v", n.Name, err)
					return
				}
				peak = max(peak, bytes)
			}
			if t.Logf("%s: peak of %d MiB", n.Name, peak>>20); peak == 0 || peak > limit {
				t.Errorf("%s: the limit is %d MiB", n.Name, limit>>20)
			}
		})
	}
	defer sampling.Wait()
	defer cancel()
	client := c.Client(t, ClientPort, WriteKeys)
	for caller := range callers {
		writing.Go(func() {
			value := make([]byte, valueBytes)
			for i := range limit * 5 / 4 / callers / valueBytes {
				_, _ = rand.Read(value) // never fails
				if _, err := client.Put(ctx, fmt.Sprint(caller, "/", i), string(value)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writing.Wait()
}
