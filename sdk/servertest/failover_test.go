package servertest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/embed"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/internal/hooks"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// startCluster runs nodes in this process until the test ends.
func startCluster(t *testing.T, size int) []*embed.Node {
	t.Helper()
	peers := launch.URLs(size)
	var names []string
	for i, peer := range peers {
		names = append(names, fmt.Sprintf("n%d=%s", i, peer))
	}
	type started struct {
		i    int
		node *embed.Node
		err  error
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	results := make(chan started, size)
	for i := range size {
		go func() {
			node, err := embed.Start(ctx, embed.Config{
				Dir:            t.TempDir(),
				Name:           fmt.Sprintf("n%d", i),
				PeerURL:        peers[i],
				InitialCluster: strings.Join(names, ","),
			})
			results <- started{i, node, err}
		}()
	}
	nodes := make([]*embed.Node, size)
	for range size {
		r := <-results
		if r.err != nil {
			t.Fatal(r.err)
		}
		nodes[r.i] = r.node
		t.Cleanup(func() { _ = r.node.Stop() })
	}
	return nodes
}

// Promises R4 and D4
func TestNodesStopOneAfterTheOther(t *testing.T) {
	if testing.Short() {
		t.Skip("runs three nodes")
	}
	nodes := startCluster(t, 3)
	var urls []string
	for _, node := range nodes {
		urls = append(urls, node.Endpoints()...)
	}
	c, err := conclave.Dial(t.Context(), urls)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })

	ctx := t.Context()
	holder, waiter := open(t, c, conclave.WithTTL(20*time.Second)), open(t, c, conclave.WithTTL(20*time.Second))
	hold, err := holder.Mutex("m").Lock(ctx)
	if err != nil {
		t.Fatal(err)
	}
	granted := make(chan error, 1)
	go func() {
		_, err := waiter.Mutex("m").Lock(ctx)
		granted <- err
	}()
	events := make(chan string, 10)
	begun := make(chan struct{})
	watching, stop := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func(begun chan struct{}) {
		defer close(watched)
		for event, err := range c.Watch(watching, "k", conclave.WithProgress(time.Hour)) {
			if err != nil {
				return
			}
			switch {
			case event.Type != conclave.EventProgress:
				events <- event.KV.String()
			case begun != nil:
				close(begun)
				begun = nil
			}
		}
	}(begun)
	<-begun
	testkit.Until(t, patience, "one waiter", func() bool {
		info, err := c.GetMutex(ctx, "m")
		return err == nil && info.Waiting == 1
	})
	if _, err := c.Put(ctx, "k", "before"); err != nil {
		t.Fatal(err)
	}

	// Stop the node that the waiter uses.
	at := -1
	for i, node := range nodes {
		if node.Endpoints()[0] == hooks.Endpoint(c) {
			at = i
		}
	}
	if err := nodes[at].Stop(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(ctx, "k", "after"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"before", "after"} {
		if got := <-events; got != want {
			t.Errorf("the watch told %q, want %q", got, want)
		}
	}
	if info, err := c.GetMutex(ctx, "m"); err != nil || info.Waiting != 1 || !hold.Held() {
		t.Errorf("%+v, %v: the line has changed", info, err)
	}
	if err := hold.Unlock(ctx); err != nil {
		t.Error(err)
	}
	if err := <-granted; err != nil {
		t.Error(err)
	}
	stop()
	<-watched
}
