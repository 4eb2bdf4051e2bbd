package conclave

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

func session(t *testing.T, c *Client) *Session {
	t.Helper()
	s, err := c.NewSession(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s
}

// Promise R4
func TestWaitMovesToAnotherNodeWithItsPlace(t *testing.T) {
	l := newLine()
	dying := make(chan struct{})
	first := &fakeNode{acquire: func(ctx context.Context, req *conclavev1.AcquireMutexRequest) (*conclavev1.AcquireMutexResponse, error) {
		l.mu.Lock()
		l.ids = append(l.ids, req.GetRequestId().GetClient())
		l.mu.Unlock()
		close(dying)
		broken()
		return nil, nil
	}}
	second := &fakeNode{acquire: l.acquire, release: l.release}
	c := dial(t, []string{first.serve(t), second.serve(t)})
	s := session(t, c)
	c.calls.Endpoints.Current.Store(0)

	go func() {
		<-dying
		<-l.arrived
		close(l.granted)
	}()
	hold, err := s.Mutex("a").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if ids := l.askers(); hold.Token() != 7 || len(ids) != 2 || ids[0] != ids[1] {
		t.Errorf("token %d, ids %q", hold.Token(), ids)
	}
}

// A node that is cut off from the others does not end its waits, so they must
// move when other calls to it fail.
//
// Promise R4
func TestWaitLeavesANodeThatFailsOthers(t *testing.T) {
	stuck, l := newLine(), newLine()
	first := &fakeNode{
		acquire: stuck.acquire,
		put: func(*conclavev1.PutRequest) (*conclavev1.PutResponse, error) {
			return nil, refused(conclavev1.ErrorReason_ERROR_REASON_NO_QUORUM)
		},
	}
	second := &fakeNode{
		acquire: l.acquire,
		release: l.release,
		put: func(*conclavev1.PutRequest) (*conclavev1.PutResponse, error) {
			return &conclavev1.PutResponse{}, nil
		},
	}
	close(l.granted)
	c := dial(t, []string{first.serve(t), second.serve(t)})
	s := session(t, c)
	var put sync.WaitGroup
	defer put.Wait()
	put.Go(func() {
		<-stuck.arrived
		if _, err := c.Put(t.Context(), "a", "b"); err != nil {
			t.Error(err)
		}
	})
	hold, err := s.Mutex("a").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if before, after := stuck.askers(), l.askers(); hold.Token() != 7 || before[0] != after[0] {
		t.Errorf("token %d, ids %q and %q", hold.Token(), before, after)
	}
}

// Promise R12
func TestEndedContextCancelsTheRequest(t *testing.T) {
	l := newLine()
	var canceled []string
	node := &fakeNode{acquire: l.acquire, release: l.release}
	node.cancel = func(req *conclavev1.CancelRequestRequest) (*conclavev1.CancelRequestResponse, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		canceled = append(canceled, req.GetRequest().GetClient())
		return &conclavev1.CancelRequestResponse{}, nil
	}
	s := session(t, dial(t, []string{node.serve(t)}))

	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-l.arrived
		cancel()
	}()
	_, err := s.Mutex("a").Lock(ctx)
	if !errors.Is(err, context.Canceled) || errors.Is(err, ErrOutcomeUnknown) {
		t.Errorf("%v", err)
	}
	if asked := l.askers(); len(asked) != 1 || !slices.Equal(canceled, asked) || len(l.released) != 0 {
		t.Errorf("requested %q, canceled %q, released %v", asked, canceled, l.released)
	}
}

// The CLI's wrappers rely on the revocation.
func TestSessionThatCannotCancelIsLostAndRevocable(t *testing.T) {
	for _, rejection := range []error{
		refused(conclavev1.ErrorReason_ERROR_REASON_NOT_UPGRADED),
		refused(conclavev1.ErrorReason_ERROR_REASON_WRONG_STATE),
		connect.NewError(connect.CodeUnimplemented, errors.New("no")),
	} {
		l := newLine()
		node := &fakeNode{acquire: l.acquire}
		node.cancel = func(*conclavev1.CancelRequestRequest) (*conclavev1.CancelRequestResponse, error) {
			return nil, rejection
		}
		s := session(t, dial(t, []string{node.serve(t)}))
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			<-l.arrived
			cancel()
		}()
		_, err := s.Mutex("a").Lock(ctx)
		if lost := s.lease.Err(); !errors.Is(err, context.Canceled) || !errors.Is(lost, ErrSessionLost) || !strings.Contains(lost.Error(), "finalize") {
			t.Errorf("%v: Lock returned %v, and the session has %v", rejection, err, lost)
		}
		if err := s.Close(t.Context()); err != nil || node.revoked.Load() != 1 {
			t.Errorf("%v: Close returned %v after %d revocations", rejection, err, node.revoked.Load())
		}
	}
}

// If the service does not answer the cancel either, Lock returns, and the next
// Lock of that name waits until the place is given up.
func TestAbandonedPlaceIsGivenUpInTheBackground(t *testing.T) {
	l := newLine()
	answer := make(chan struct{})
	node := &fakeNode{acquire: l.acquire, release: l.release}
	node.cancel = func(*conclavev1.CancelRequestRequest) (*conclavev1.CancelRequestResponse, error) {
		<-answer
		select {
		case <-l.canceled:
		default:
			close(l.canceled)
		}
		return &conclavev1.CancelRequestResponse{}, nil
	}
	s := session(t, dial(t, []string{node.serve(t)}))
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-l.arrived
		cancel()
	}()
	if _, err := s.Mutex("a").Lock(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}

	calls := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.calls
	}
	before := calls()
	short, stop := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer stop()
	if _, err := s.Mutex("a").Lock(short); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v", err)
	}
	if calls() != before {
		t.Error("a new place was taken while the old one is being given up")
	}
	close(answer)
	if !s.lease.Queues.Await(s.lease.Ctx, grant.QueueKey{Kind: conclavev1.Lost_KIND_MUTEX, Name: "a"}) {
		t.Error(s.lease.Err())
	}
}

func TestSessionEndsItsWaits(t *testing.T) {
	l := newLine()
	gone := make(chan struct{})
	node := &fakeNode{acquire: l.acquire}
	node.renewed = func() error {
		<-gone
		return refusal(connect.CodeNotFound, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_LEASE_NOT_FOUND})
	}
	s := session(t, dial(t, []string{node.serve(t)}))
	go func() {
		<-l.arrived
		close(gone)
		s.lease.Keeper.Check()
	}()
	_, err := s.Mutex("a").Lock(t.Context())
	if !errors.Is(err, ErrSessionLost) || errors.Is(err, ErrSessionExpired) {
		t.Errorf("%v", err)
	}
	if cause := context.Cause(s.Context()); !errors.Is(cause, ErrLeaseNotFound) || !errors.Is(cause, ErrLost) {
		t.Errorf("the session ended because of %v", cause)
	}
}
