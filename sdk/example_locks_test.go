package conclave_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Readers share a mutex, and a writer has it alone.
func ExampleShared() {
	ctx := context.Background()
	c, err := conclave.Dial(ctx, endpoints)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	report := c.Mutex("example/report", conclave.Shared())
	err = report.Do(ctx, func(ctx context.Context, first *conclave.Hold) error {
		return report.Do(ctx, func(ctx context.Context, second *conclave.Hold) error {
			fmt.Println("readers have slots", first.Slot(), "and", second.Slot())
			_, err := c.Mutex("example/report").TryLock(ctx)
			fmt.Println("a writer has to wait:", errors.Is(err, conclave.ErrHeld))
			return nil
		})
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// readers have slots 0 and 1
	// a writer has to wait: true
}

// Two accounts are locked together, whatever order other programs name them in.
func ExampleClient_Locks() {
	ctx := context.Background()
	c, err := conclave.Dial(ctx, endpoints)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	both := c.Locks(c.Mutex("example/accounts/1"), c.Mutex("example/accounts/2"))
	err = both.Do(ctx, func(ctx context.Context, holds conclave.Holds) error {
		write := c.Txn()
		for _, guard := range holds.Guards() {
			write.If(guard)
		}
		_, err := write.Then(conclave.OpPut("example/balance/1", "90"), conclave.OpPut("example/balance/2", "110")).Commit(ctx)
		return err
	})
	fmt.Println(err)
	// Output: <nil>
}
