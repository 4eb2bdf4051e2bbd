package servertest

import (
	"context"
	"errors"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// A party leaves its round even if its context is done before the request is sent.
func TestLeaveWithCanceledContext(t *testing.T) {
	c := alone(t)
	canceled, other := open(t, c), open(t, c)
	limited, stop := context.WithTimeout(t.Context(), 20*time.Second)
	defer stop()

	left := make(chan error, 1)
	go func() {
		left <- other.Barrier("load", 2).Do(limited, func(context.Context, *conclave.Round) error { return nil })
	}()
	ctx, cancel := context.WithCancel(limited)
	defer cancel()
	err := canceled.Barrier("load", 2).Do(ctx, func(context.Context, *conclave.Round) error {
		cancel()
		return nil
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the canceled party: got %v, want context.Canceled", err)
	}
	if err := <-left; err != nil {
		t.Errorf("the other party: %v", err)
	}
}
