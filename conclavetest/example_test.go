package conclavetest_test

import (
	"context"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	conclave "github.com/conclavehq/conclave/sdk"
)

// An hour passes at once. The worker that lives keeps its lock; that of a worker which
// died is free.
func ExampleServer_Elapse() {
	t := newT() // in a test, its *testing.T
	defer t.end()
	ctx := context.Background()
	srv := conclavetest.Start(t)
	c := srv.Client(t)

	dead, _ := c.NewSession(ctx)
	hold, _ := c.Mutex("invoice/1").Lock(ctx)
	_, _ = dead.Mutex("invoice/2").Lock(ctx)
	dead.Detach() // nobody renews it any more

	srv.Elapse(t, time.Hour)
	fmt.Println("the living one holds its lock:", hold.Held())
	_, err := c.Mutex("invoice/2").TryLock(ctx)
	fmt.Println("the other lock:", err)
	// Output:
	// the living one holds its lock: true
	// the other lock: <nil>
}

// A client that is cut off ends its work before another one can begin it.
func ExampleLine_Cut() {
	t := newT() // in a test, its *testing.T
	defer t.end()
	ctx := context.Background()
	srv := conclavetest.Start(t)
	line := srv.Line(t)

	hold, _ := line.Client(t).Mutex("invoice/1", conclave.WithTTL(10*time.Second)).Lock(ctx)
	line.Cut()
	srv.Elapse(t, 10*time.Second)
	<-hold.Context().Done()
	fmt.Println(context.Cause(hold.Context()))
	// Output:
	// no renewal of the session was acknowledged in time
}

// A cluster goes on while one of its nodes is down.
func ExampleStartCluster() {
	t := newT() // in a test, its *testing.T
	defer t.end()
	srv := conclavetest.StartCluster(t, 3)
	c := srv.Client(t)

	node := srv.Nodes()[0]
	node.Kill(t)
	_, err := c.Put(context.Background(), "k", "v")
	fmt.Println("with two of three nodes:", err)
	node.Start(t)
	// Output:
	// with two of three nodes: <nil>
}
