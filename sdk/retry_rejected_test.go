package conclave

import (
	"errors"
	"sync/atomic"
	"testing"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// A retry that is rejected for its credentials says nothing about the first attempt.
func TestRejectedRetryKeepsTheOutcomeUnknown(t *testing.T) {
	for reason, want := range map[conclavev1.ErrorReason]error{
		conclavev1.ErrorReason_ERROR_REASON_UNAUTHENTICATED:   ErrUnauthenticated,
		conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED: ErrPermissionDenied,
	} {
		var asked atomic.Int32
		node := &fakeNode{put: func(*conclavev1.PutRequest) (*conclavev1.PutResponse, error) {
			if asked.Add(1) == 1 {
				return nil, refused(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN)
			}
			return nil, refused(reason)
		}}
		_, err := dial(t, []string{node.serve(t)}).Put(t.Context(), "a", "b")
		if !errors.Is(err, ErrOutcomeUnknown) || !errors.Is(err, want) {
			t.Errorf("%v: got %v, want an unknown outcome with that cause", reason, err)
		}
	}
}
