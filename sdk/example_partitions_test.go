package conclave_test

import (
	"context"
	"fmt"
	"log"
	"sync"
	"sync/atomic"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Two workers divide eight partitions. Do calls the function again when the share changes; here
// the second worker leaves, and the first one gets all.
func ExampleGroup_Do() {
	ctx := context.Background()
	c, err := conclave.Dial(ctx, endpoints)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	var (
		worked  atomic.Bool // worker-2 has
		workers sync.WaitGroup
	)
	work := func(identity string, run func(context.Context, conclave.Partitions) error) {
		if err := c.Partitions("example/crawl", 8, conclave.WithIdentity(identity)).Do(ctx, run); err != nil {
			log.Fatal(err)
		}
	}
	workers.Go(func() {
		work("worker-1", func(ctx context.Context, mine conclave.Partitions) error {
			if len(mine) < 8 || !worked.Load() {
				<-ctx.Done() // work on them until they change
				return ctx.Err()
			}
			fmt.Println("worker-1 has", mine)

			// The token guards writes: another worker could have the partition already.
			_, err := c.Put(ctx, "example/crawl/0", "page 17", mine[0].Guard())
			return err
		})
	})
	workers.Go(func() {
		work("worker-2", func(ctx context.Context, mine conclave.Partitions) error {
			fmt.Println("worker-2 has", len(mine))
			worked.Store(true)
			return nil
		})
	})
	workers.Wait()
	// Output:
	// worker-2 has 4
	// worker-1 has 0-7
}
