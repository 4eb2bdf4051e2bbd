package servertest

import (
	"context"
	"errors"
	"math"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
)

// A number that is missing or out of range is an error, and never selects other behavior.
func TestInvalidNumbersAreRejected(t *testing.T) {
	s, ctx := open(t, alone(t)), t.Context()
	const wraps = math.MaxInt &^ math.MaxUint32 // 0 in 32 bits
	for name, try := range map[string]func() (any, error){
		"no slots":       func() (any, error) { return s.Semaphore("gpu", 0).TryLock(ctx) },
		"negative slots": func() (any, error) { return s.Semaphore("gpu", -1).Lock(ctx) },
		"among others":   func() (any, error) { return s.All(s.Mutex("a"), s.Semaphore("gpu", 0)).Lock(ctx) },
		"take none":      func() (any, error) { return s.Semaphore("gpu", 3, conclave.Take(0)).Lock(ctx) },
		"take -1":        func() (any, error) { return s.Mutex("gpu", conclave.Take(-1)).Lock(ctx) },
		"no parties":     func() (any, error) { return s.Barrier("b", 0).Enter(ctx) },
		"parties wrap":   func() (any, error) { return s.Barrier("b", 1-wraps).Enter(ctx) },
		"priority wraps": func() (any, error) { return s.Election("e").Campaign(ctx, "v", conclave.WithPriority(wraps)) },
		"partitions wrap": func() (any, error) {
			return nil, s.Partitions("g", wraps+4).Do(ctx, func(context.Context, conclave.Partitions) error { return nil })
		},
	} {
		if _, err := try(); !errors.Is(err, conclave.ErrInvalid) {
			t.Errorf("%s: %v, want ErrInvalid", name, err)
		}
	}
}
