package conclave_test

import (
	"context"
	"fmt"
	"log"
	"sync"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Three workers load their parts at the same time, and go on when all have loaded theirs.
func ExampleClient_Barrier() {
	ctx := context.Background()
	client, err := conclave.Dial(ctx, endpoints)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	var loaded sync.Map
	var workers sync.WaitGroup
	for i := range 3 {
		workers.Go(func() {
			err := client.Barrier("example/load").Do(ctx, 3, func(context.Context, *conclave.Round) error {
				loaded.Store(i, true)
				return nil
			}, conclave.BreakOnLoss)
			if err != nil {
				log.Fatal(err)
			}
			for part := range 3 {
				if _, ok := loaded.Load(part); !ok {
					fmt.Println("part", part, "is missing")
				}
			}
		})
	}
	workers.Wait()
	fmt.Println("all loaded")
	// Output: all loaded
}
