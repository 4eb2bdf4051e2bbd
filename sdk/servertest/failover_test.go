package servertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Promises R4 and D4
func TestNodesStopOneAfterTheOther(t *testing.T) {
	if testing.Short() {
		t.Skip("runs three nodes")
	}
	srv := conclavetest.StartCluster(t, 3)
	c := dialAt(t, srv.Endpoints())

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

	// One of the nodes has the wait.
	values := []string{"before"}
	for i, node := range srv.Nodes() {
		node.Stop(t)
		values = append(values, fmt.Sprint("after ", i))
		testkit.Value(c.Put(ctx, "k", values[i+1]))(t)
		node.Start(t)
	}
	for _, want := range values {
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
