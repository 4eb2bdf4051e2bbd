package servertest

import (
	"sync"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Each write takes effect once, however often its stream is cut.
//
// Promise D5
func TestCutStreams(t *testing.T) {
	between := testkit.StartProxy(t, endpoints[0])
	c, err := conclave.Dial(t.Context(), []string{between.URL()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, err := c.Delete(t.Context(), "cut"); err != nil {
		t.Fatal(err)
	}
	const callers, writes, cutEvery = 40, 60, 150
	var done sync.WaitGroup
	written := make(chan struct{}, callers*writes)
	for range callers {
		done.Go(func() {
			for range writes {
				if _, err := c.Put(t.Context(), "cut", "x"); err != nil {
					t.Error(err)
					return
				}
				written <- struct{}{}
			}
		})
	}
	go func() {
		done.Wait()
		close(written)
	}()
	n := 0
	for range written {
		if n++; n%cutEvery == 0 {
			between.Disconnect()
		}
	}
	kv, err := c.Get(t.Context(), "cut")
	if err != nil || kv.Version != callers*writes {
		t.Errorf("%d writes made version %d, %v", n, kv.Version, err)
	}
}
