package node_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/node"
	conclave "github.com/conclavehq/conclave/sdk"
)

// client returns a client of a node that ends with the test.
func client(t *testing.T, n *node.Node) *conclave.Client {
	t.Helper()
	c, err := conclave.Dial(t.Context(), n.URLs())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Close()
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return c
}

// History that is older than --auto-compaction-retention goes by itself, and no key with it.
func TestAutoCompaction(t *testing.T) {
	s := settings(t)
	s.AutoCompactionRetention = "200ms"
	c := client(t, startWith(t, node.Options{Settings: s, Log: zerolog.Nop()}))
	first, err := c.Put(t.Context(), "k", "old")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(t.Context(), "k", "new"); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, 30*time.Second, "the first revision is removed", func() bool {
		_, err := c.Get(t.Context(), "k", conclave.AtRevision(first))
		return err != nil && strings.Contains(err.Error(), "compacted")
	})
	if kv, err := c.Get(t.Context(), "k"); err != nil || string(kv.Value) != "new" {
		t.Errorf("the key is %v, %v", kv, err)
	}
}

// A node compacts as soon as it has started, even if it never runs for as long as the retention.
func TestAutoCompactionAcrossRestarts(t *testing.T) {
	for mode, retention := range map[string]string{"periodic": "2s", "revision": "1"} {
		t.Run(mode, func(t *testing.T) {
			s := settings(t)
			s.AutoCompactionMode, s.AutoCompactionRetention = mode, retention
			var first conclave.Revision
			testkit.Until(t, 30*time.Second, "the first revision is removed", func() bool {
				n := startWith(t, node.Options{Settings: s, Log: zerolog.Nop()})
				c := client(t, n)
				first = cmp.Or(first, testkit.Value(c.Put(t.Context(), "k", "v"))(t))
				_, err := c.Get(t.Context(), "k", conclave.AtRevision(first))
				testkit.Must(t, errors.Join(c.Close(), n.Stop(t.Context())))
				return errors.Is(err, conclave.ErrCompacted)
			})
		})
	}
}

// Beyond --quota-backend-bytes a node refuses writes that grow its state, but no deletes.
func TestQuota(t *testing.T) {
	s := settings(t)
	s.QuotaBackendBytes = 1 << 20
	s.MinFreeSpace = "0"
	c := client(t, startWith(t, node.Options{Settings: s, Log: zerolog.Nop()}))
	value, i := make([]byte, 64<<10), 0
	_, _ = rand.Read(value) // nothing that compresses
	testkit.Until(t, 30*time.Second, "a write is refused", func() bool {
		i++
		_, err := c.Put(t.Context(), "k"+strconv.Itoa(i), string(value))
		return errors.Is(err, conclave.ErrNoSpace)
	})
	if _, err := c.Delete(t.Context(), "k1"); err != nil {
		t.Errorf("a delete: %v", err)
	}
}

// A node that compares its state with the others' becomes ready if they agree.
func TestInitialCorruptCheck(t *testing.T) {
	s := settings(t)
	s.InitialCorruptCheck = true
	s.CorruptCheckTime = time.Millisecond
	client(t, startWith(t, node.Options{Settings: s, Log: zerolog.Nop()}))
}
