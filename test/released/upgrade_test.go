package released

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// write puts keys until stop is closed, each until a node has taken it, and returns how many.
func (c *cluster) write(stop <-chan struct{}) (keys int, err error) {
	client := &http.Client{Timeout: 5 * time.Second}
	defer client.CloseIdleConnections()
	for ; ; keys++ {
		select {
		case <-stop:
			return keys, nil
		default:
		}
		for began, attempt := time.Now(), 0; ; attempt++ {
			body := fmt.Sprintf(`{"key":"load/%06d","value":{"text":"%d"}}`, keys, keys)
			res, err := client.Post(c.urls[attempt%len(c.urls)]+"/conclave.v1.KVService/Put", "application/json", strings.NewReader(body))
			if err == nil {
				_, _ = io.Copy(io.Discard, res.Body)
				_ = res.Body.Close()
				if res.StatusCode == http.StatusOK {
					break
				}
			}
			if time.Since(began) > 30*time.Second {
				return keys, fmt.Errorf("key %d was not written in 30 s: %w", keys, err)
			}
		}
	}
}

// A cluster of the last release is upgraded node by node while it is written to. No write is lost,
// holders keep their holds, and both the old and the new CLI show the same records as before.
//
// Promise U1
func TestUpgradeNodeByNode(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	c := startCluster(t, 3, old)
	c.populate(old)
	before := c.record(old, looks)

	var writer sync.WaitGroup
	defer writer.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var keys int
	writer.Go(func() {
		var err error
		if keys, err = c.write(ctx.Done()); err != nil {
			t.Error(err)
		}
	})
	for i, node := range c.nodes {
		if code, err := node.End(syscall.SIGTERM); err != nil || code != 0 {
			t.Fatalf("node %d exited with %d, %v", i, code, err)
		}
		c.start(i, now)
	}
	stop()
	writer.Wait()
	if count := c.must(now, "get", "--prefix", "load/", "--count-only"); keys < 20 || count != fmt.Sprint(keys) {
		c.Errorf("%s keys are there of %d that were written", count, keys)
	}
	c.unchanged(before, c.record(now, looks))
	c.unchanged(before, c.record(old, looks))
	c.client(0).compareHashes("after the upgrade")
}
