package conclave_test

import (
	"context"
	"fmt"
	"log"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// If this process is killed, the next waiter gets the lock after 100 ms instead of the TTL.
func ExampleWithReleaseOnDisconnect() {
	ctx := context.Background()
	c, err := conclave.Dial(ctx, endpoints, conclave.WithReleaseOnDisconnect(100*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	err = c.Mutex("example/takeover").Do(ctx, func(ctx context.Context, hold *conclave.Hold) error {
		// The guard rejects the write if the lock has passed on.
		_, err := c.Txn().If(hold.Guard()).Then(conclave.OpPut("example/takeover/state", "done")).Commit(ctx)
		return err
	})
	fmt.Println("error:", err)
	// Output:
	// error: <nil>
}
