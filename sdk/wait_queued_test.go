package conclave

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// A node that stops or loses its quorum ends its waiting calls, but their positions remain.
var endsOnlyTheCall = map[conclavev1.ErrorReason]error{
	conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN: ErrUnavailable,
	conclavev1.ErrorReason_ERROR_REASON_NO_QUORUM:     ErrNoQuorum,
}

// Promise R4
func TestWaitThatANodeEndedSurvivesAFullDisk(t *testing.T) {
	for reason := range endsOnlyTheCall {
		var attempts atomic.Int32
		node := &fakeNode{release: newLine().release}
		node.acquire = func(context.Context, *conclavev1.AcquireMutexRequest) (*conclavev1.AcquireMutexResponse, error) {
			switch attempts.Add(1) {
			case 1:
				return nil, refused(reason)
			case 2:
				return nil, refused(conclavev1.ErrorReason_ERROR_REASON_NO_SPACE)
			}
			return &conclavev1.AcquireMutexResponse{Token: 7, Count: 1}, nil
		}
		if _, err := session(t, dial(t, []string{node.serve(t)})).Mutex("a").Lock(t.Context()); err != nil {
			t.Errorf("%v: the session has the mutex, but Lock returned: %v", reason, err)
		}
	}
}

// rejectingNode rejects requests for a mutex with reasons, of which the last repeats, until one is
// canceled. canceled reports whether that has happened.
func rejectingNode(reasons ...conclavev1.ErrorReason) (node *fakeNode, canceled *atomic.Bool) {
	var mu sync.Mutex
	canceled = new(atomic.Bool)
	return &fakeNode{
		acquire: func(context.Context, *conclavev1.AcquireMutexRequest) (*conclavev1.AcquireMutexResponse, error) {
			mu.Lock()
			defer mu.Unlock()
			reason := reasons[0]
			if canceled.Load() {
				reason = conclavev1.ErrorReason_ERROR_REASON_WAIT_CANCELED
			} else if len(reasons) > 1 {
				reasons = reasons[1:]
			}
			return nil, refused(reason)
		},
		cancel: func(*conclavev1.CancelRequestRequest) (*conclavev1.CancelRequestResponse, error) {
			canceled.Store(true)
			return &conclavev1.CancelRequestResponse{}, nil
		},
	}, canceled
}

func TestWaitThatANodeEndedIsCanceledWithItsContext(t *testing.T) {
	for reason, want := range endsOnlyTheCall {
		node, canceled := rejectingNode(reason)
		s := session(t, dial(t, []string{node.serve(t)}))
		// The client makes no attempt that the deadline could cut short.
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		_, err := s.Mutex("a").Lock(ctx)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, want) || !canceled.Load() {
			t.Errorf("%v: got %v; the wait was canceled: %t", reason, err, canceled.Load())
		}
	}
}

func TestWaitWhoseRetryIsRejectedIsCanceled(t *testing.T) {
	for _, reason := range []conclavev1.ErrorReason{
		conclavev1.ErrorReason_ERROR_REASON_UNAUTHENTICATED,
		conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED,
		conclavev1.ErrorReason_ERROR_REASON_INTERNAL,
	} {
		node, canceled := rejectingNode(conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN, reason)
		_, err := session(t, dial(t, []string{node.serve(t)})).Mutex("a").Lock(t.Context())
		if !fault.Is(err, fault.From(refused(reason)).Reason) || !canceled.Load() {
			t.Errorf("%v: got %v; the wait was canceled: %t", reason, err, canceled.Load())
		}
	}
}

// A node can fail after the request has joined the wait queue.
func TestWaitThatFailsInTheNodeIsCanceled(t *testing.T) {
	node, canceled := rejectingNode(conclavev1.ErrorReason_ERROR_REASON_INTERNAL)
	_, err := session(t, dial(t, []string{node.serve(t)})).Mutex("a").Lock(t.Context())
	if !fault.Is(err, fault.Internal) || !canceled.Load() {
		t.Errorf("got %v; the wait was canceled: %t", err, canceled.Load())
	}
}

// The outcome of a wait that the service has decided needs no cancellation.
func TestWaitThatTimedOutIsNotCanceled(t *testing.T) {
	node, canceled := rejectingNode(conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN, conclavev1.ErrorReason_ERROR_REASON_WAIT_TIMEOUT)
	_, err := session(t, dial(t, []string{node.serve(t)})).Mutex("a").Lock(t.Context())
	if !errors.Is(err, ErrWaitTimeout) || canceled.Load() {
		t.Errorf("got %v; the wait was canceled: %t", err, canceled.Load())
	}
}

func TestTryLockWhoseRetryIsRejectedHasAnUnknownOutcome(t *testing.T) {
	node, _ := rejectingNode(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN, conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED)
	_, err := session(t, dial(t, []string{node.serve(t)})).Mutex("a").TryLock(t.Context())
	if !errors.Is(err, ErrOutcomeUnknown) || !errors.Is(err, ErrPermissionDenied) {
		t.Errorf("got %v, want an unknown outcome with its cause", err)
	}
}

// The service stores a cancellation also at a limit, but a node may reject it for a while.
func TestCancellationIsRetried(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var cancels atomic.Int32
	node := &fakeNode{
		acquire: func(call context.Context, _ *conclavev1.AcquireMutexRequest) (*conclavev1.AcquireMutexResponse, error) {
			cancel()
			<-call.Done()
			return nil, call.Err()
		},
		cancel: func(*conclavev1.CancelRequestRequest) (*conclavev1.CancelRequestResponse, error) {
			if cancels.Add(1) == 1 {
				return nil, refused(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN)
			}
			return &conclavev1.CancelRequestResponse{}, nil
		},
	}
	s := session(t, dial(t, []string{node.serve(t)}))
	if _, err := s.Mutex("a").TryLock(ctx); !errors.Is(err, context.Canceled) || cancels.Load() != 2 || s.lease.Err() != nil {
		t.Errorf("got %v after %d cancellations, and the session has %v", err, cancels.Load(), s.lease.Err())
	}
}

// A node of 0.7.0 ignores the field separate.
func TestOldNodeSeparatesNoCallers(t *testing.T) {
	node := &fakeNode{release: newLine().release}
	var held atomic.Bool
	node.acquire = func(_ context.Context, req *conclavev1.AcquireMutexRequest) (*conclavev1.AcquireMutexResponse, error) {
		if held.Swap(true) && !req.GetReentrant() {
			return nil, refused(conclavev1.ErrorReason_ERROR_REASON_ALREADY_HELD)
		}
		return &conclavev1.AcquireMutexResponse{Token: 7, Count: 1}, nil
	}
	m := dial(t, []string{node.serve(t)}).Mutex("a", Reentrant())
	if _, err := m.Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Lock(t.Context()); !errors.Is(err, ErrNotUpgraded) || !strings.Contains(err.Error(), "finalize") {
		t.Errorf("the second caller got %v", err)
	}
}

// The outer hold has ended on the server, and the session's next holder is another goroutine.
func TestReentryOfAnotherHoldIsUndone(t *testing.T) {
	node, canceled := rejectingNode()
	var calls atomic.Int64
	node.acquire = func(context.Context, *conclavev1.AcquireMutexRequest) (*conclavev1.AcquireMutexResponse, error) {
		n := calls.Add(1)
		return &conclavev1.AcquireMutexResponse{Token: n, Count: n}, nil
	}
	m := session(t, dial(t, []string{node.serve(t)})).Mutex("a", Reentrant())
	outer, err := m.Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.Lock(outer.Context()); !errors.Is(err, ErrAlreadyHeld) || !canceled.Load() {
		t.Errorf("got %v; the request was canceled: %t", err, canceled.Load())
	}
}
