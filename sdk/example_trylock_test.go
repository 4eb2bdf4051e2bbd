package conclave_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	conclave "github.com/conclavehq/conclave/sdk"
)

// TryLock does not wait. Its error has the holder of the mutex and its purpose.
func ExampleMutex_TryLock() {
	ctx := context.Background()
	c, err := conclave.Dial(ctx, endpoints)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if _, err := c.Mutex("example/schema", conclave.WithIdentity("ann"), conclave.WithPurpose("migration")).Lock(ctx); err != nil {
		log.Fatal(err)
	}
	_, err = c.Mutex("example/schema").TryLock(ctx)
	if held, ok := errors.AsType[*conclave.Error](err); ok && errors.Is(err, conclave.ErrHeld) {
		fmt.Printf("%s holds it for its %s\n", held.Holder.Identity, held.Holder.Purpose)
	}
	// Output: ann holds it for its migration
}
