package servertest

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// No update is lost, however many change the same key.
func TestUpdate(t *testing.T) {
	c := alone(t)
	ctx := t.Context()
	const callers, each = 8, 20
	var all sync.WaitGroup
	for range callers {
		all.Go(func() {
			for range each {
				_, err := c.Update(ctx, "n", func(old string) (string, error) {
					n, err := strconv.Atoi("0" + old)
					return strconv.Itoa(n + 1), err
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if kv, err := c.Get(ctx, "n"); err != nil || kv.String() != strconv.Itoa(callers*each) {
		t.Errorf("%s, %v", kv, err)
	}
	wrong := errors.New("no")
	if _, err := c.Update(ctx, "n", func(string) (string, error) { return "x", wrong }); !errors.Is(err, wrong) {
		t.Errorf("the error of the change: %v", err)
	}
}

func TestUpdateAll(t *testing.T) {
	c := alone(t)
	ctx := t.Context()
	s := open(t, c)
	if _, err := c.Put(ctx, "a", "1", conclave.WithLease(s.ID())); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(ctx, "b", "2"); err != nil {
		t.Fatal(err)
	}
	_, err := c.UpdateAll(ctx, []string{"a", "b", "c"}, func(values map[string]string) error {
		values["c"] = values["a"] + values["b"]
		values["a"] = "changed"
		delete(values, "b")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]conclave.KV{}
	for kv, err := range c.All(ctx, "", conclave.WithPrefix()) {
		if err != nil {
			t.Fatal(err)
		}
		got[kv.Key] = kv
	}
	if len(got) != 2 || got["a"].String() != "changed" || got["a"].Lease != s.ID() || got["c"].String() != "12" {
		t.Errorf("%v", got)
	}
	_, err = c.UpdateAll(ctx, []string{"a"}, func(values map[string]string) error {
		values["d"] = "x"
		return nil
	})
	if !errors.Is(err, conclave.ErrInvalid) {
		t.Errorf("a key that was not read: %v", err)
	}
}

// A map to which all events are applied has the current keys, also after a compaction.
func TestFollow(t *testing.T) {
	c := alone(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	put := func(key, value string) {
		t.Helper()
		if _, err := c.Put(ctx, key, value); err != nil {
			t.Fatal(err)
		}
	}
	put("config/a", "1")
	put("config/b", "1")
	put("other", "1")
	state, loads := map[string]string{}, 0
	for event, err := range c.Follow(ctx, "config/") {
		if err != nil {
			t.Fatal(err)
		}
		switch event.Type {
		case conclave.EventPut:
			state[event.KV.Key] = event.KV.String()
		case conclave.EventDelete:
			delete(state, event.KV.Key)
		case conclave.EventProgress:
			if loads++; loads > 1 {
				put("config/end", "")
				break
			}
			put("config/a", "2")
			gone, err := c.Delete(ctx, "config/b")
			if err != nil {
				t.Fatal(err)
			}
			put("config/c", "3")
			compactEverywhere(t, c, gone.Revision+1)
		}
		if event.KV.Key == "config/end" {
			break
		}
	}
	if len(state) != 3 || state["config/a"] != "2" || state["config/c"] != "3" || loads != 2 {
		t.Errorf("after %d loads: %v", loads, state)
	}
}
