package translate

import (
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Counter returns a counter, with who waits for it, for the API.
func Counter(c *queryv1.CounterInfo) *conclavev1.Counter {
	return &conclavev1.Counter{
		Name: c.GetName(), Value: c.GetValue(), Given: c.GetGiven(),
		Waiters: Each(c.GetWaiters(), func(w *queryv1.CounterWaiter) *conclavev1.CounterWaiter {
			return &conclavev1.CounterWaiter{AtLeast: w.GetAtLeast(), LeaseId: w.GetLeaseId(), Card: Card(w.GetCard())}
		}),
	}
}
