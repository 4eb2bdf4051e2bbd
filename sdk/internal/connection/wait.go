package connection

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// separateWait limits a wait that is a separate request, so that no proxy's timeout counts it as a failure.
const separateWait = 10 * time.Second

// loneWaits counts the waits of this process that have their own connections.
var loneWaits atomic.Int64

// Waiter is the state of one wait across its attempts. The caller must call End.
type Waiter struct {
	// Timeout is that of the latest attempt.
	Timeout time.Duration
	counted bool // in loneWaits
}

// Wait makes one attempt of a call that may wait. It limits the timeout if that must be a separate request.
func Wait[Req, Res procedures.Message](ctx context.Context, timeout time.Duration, w *Waiter, s *Services, m procedures.Procedure[Req, Res], req Req) (none Res, _ error) {
	if w.Timeout = timeout; s.pipeline.Load() != nil {
		if res, err := piped(&boundedContext{Context: ctx, until: time.Now().Add(timeout)}, s, m, false, req); err != errAlone {
			return res, err
		}
	}
	if !w.counted && s.version.onlyHTTP1(ctx) {
		w.counted = true
		if limit := maxDescriptors() / 2; loneWaits.Add(1) > limit {
			w.End()
			return none, &Refusal{
				Message: fmt.Sprintf("%d waits have their own connections, which is half of the process's file descriptors; "+
					"let the proxy pass the header Upgrade, so that they share one", limit),
				Info: &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_TOO_MANY},
			}
		}
	}
	w.Timeout = min(timeout, separateWait)
	return CallAlone(ctx, w.Timeout, s, m, req)
}

// End frees the wait's share of the process's descriptors.
func (w *Waiter) End() {
	if w.counted {
		w.counted = false
		loneWaits.Add(-1)
	}
}
