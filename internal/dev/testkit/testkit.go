// Package testkit has what the tests of all packages share: failing on an error, waiting for a
// condition, and a TCP proxy that injects network faults.
package testkit

import (
	"context"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Value is Must for a call that also returns a value: Value(os.ReadFile(name))(t).
func Value[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		Must(t, err)
		return value
	}
}

// Within returns the test's context with a timeout.
func Within(t testing.TB, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

// Eventually calls check until it succeeds. After the timeout, it ends the test with the last error.
func Eventually(t testing.TB, timeout time.Duration, check func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	var last error
	if !Poll(timeout, func() bool {
		err := check(ctx)
		if ctx.Err() == nil || last == nil { // an interrupted check only reports the timeout
			last = err
		}
		return err == nil
	}) {
		t.Fatalf("timed out after %v: %v", timeout, last)
	}
}

// Until is Eventually for a condition without an error. what describes the condition.
func Until(t testing.TB, timeout time.Duration, what string, done func() bool) {
	t.Helper()
	if !Poll(timeout, done) {
		t.Fatalf("timed out after %v waiting for this: %s", timeout, what)
	}
}

// Poll calls done until it returns true, and reports whether it did before the timeout. The interval
// grows with the time waited and the cost of a call, so that polling leaves the CPU to the servers.
func Poll(timeout time.Duration, done func() bool) bool {
	const shortest, longest = 5 * time.Millisecond, 200 * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for began := time.Now(); ; {
		called := time.Now()
		if done() {
			return true
		}
		if !pause.For(ctx, min(longest, max(shortest, time.Since(began)/50, 3*time.Since(called)))) {
			return false
		}
	}
}
