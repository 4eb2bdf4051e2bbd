// Package usable decides which instances of a service get new traffic. The SDK's balancer, the gRPC
// resolver, DNS and Prometheus' service discovery all use it.
package usable

import conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"

// Rank orders instances by preference.
type Rank int

const (
	// Never is the rank of an instance that gets no new traffic.
	Never Rank = iota
	// Fallback is the rank of an instance that gets traffic only if none is Preferred.
	Fallback
	// Preferred is the rank of a healthy instance.
	Preferred
)

// RankOf returns the rank of an instance. The status types of the API, the log and the SDK have the
// same values.
func RankOf[Status ~int32, Weight int | uint32](status Status, weight Weight) Rank {
	switch s := conclavev1.InstanceStatus(status); {
	case weight <= 0:
		return Never
	case s == conclavev1.InstanceStatus_INSTANCE_STATUS_SERVING:
		return Preferred
	case s == conclavev1.InstanceStatus_INSTANCE_STATUS_WARNING:
		return Fallback
	}
	return Never
}

// Best returns the instances of the highest rank above Never, in their order.
func Best[T any](instances []T, rank func(T) Rank) []T {
	var best []T
	highest := Fallback
	for _, instance := range instances {
		r := rank(instance)
		if r > highest {
			highest, best = r, nil
		}
		if r == highest {
			best = append(best, instance)
		}
	}
	return best
}
