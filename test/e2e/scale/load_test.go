package scale

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// load holds a lock in each namespace, and writes, reads and watches a key there. The function that it
// returns ends that, and fails the test if a call failed, a lock was lost or a watch missed a change.
func (r *rig) load(namespaces []string) (end func()) {
	t := r.t
	t.Helper()
	testtier.Timed(t)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	end = func() { stop(); running.Wait() }
	t.Cleanup(end)
	for _, name := range namespaces {
		c := r.client(name, profile.ReadKeys, profile.WriteKeys, profile.Lock)
		session, err := c.NewSession(t.Context(), conclave.WithTTL(10*time.Second))
		if err != nil {
			t.Fatal(err)
		}
		hold, err := session.Mutex("held").Lock(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		first, err := c.Put(t.Context(), "k", "0")
		if err != nil {
			t.Fatal(err)
		}
		running.Go(func() { watch(t, c, name, first) })
		running.Go(func() {
			write(ctx, t, c, name)
			if err := context.Cause(hold.Context()); err != nil {
				t.Errorf("%s: the lock was lost: %v", name, err)
			} else if err := hold.Unlock(t.Context()); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	return end
}

// write counts up until ctx is done, and then writes "end".
func write(ctx context.Context, t *testing.T, c *conclave.Client, name string) {
	for i, value := 1, ""; value != "end"; i++ {
		if value = strconv.Itoa(i); !pause.For(ctx, 50*time.Millisecond) {
			value = "end"
		}
		if _, err := c.Put(t.Context(), "k", value); err != nil {
			t.Errorf("%s: put: %v", name, err)
			return
		}
		if kv, err := c.Get(t.Context(), "k"); err != nil || string(kv.Value) != value {
			t.Errorf("%s: get after the put of %s: %v, %v", name, value, kv, err)
			return
		}
	}
}

func watch(t *testing.T, c *conclave.Client, name string, from conclave.Revision) {
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	next := 0
	for event, err := range c.Watch(ctx, "k", conclave.FromRevision(from)) {
		value := string(event.KV.Value)
		if err != nil || value != strconv.Itoa(next) && value != "end" {
			t.Errorf("%s: the watch got %q, want %d: %v", name, value, next, err)
		}
		if next++; value == "end" || t.Failed() {
			return
		}
	}
}
