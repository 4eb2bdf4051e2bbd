package holds

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// Promise Q6: the session is closed while the response to its claim is in transit.
func TestCloseReturnsAClaimInTransit(t *testing.T) {
	r := newRig(t, false)
	id, err := r.Root.Queue(r.name).Enqueue(r.ctx, nil)
	testkit.Must(r.t, err)
	held := r.stall("ClaimJobs")
	s := r.session(r.streamless(profile.Work, held.intercept), time.Hour)
	claimed := async(func() error {
		_, err := s.Worker(r.name, conclave.WithClaimFor(time.Hour)).TryClaim(r.ctx, 1)
		return err
	})
	await(r, "the claim", held.arrived)
	testkit.Must(r.t, s.Close(r.ctx))
	held.outcome <- nil
	if err := await(r, "TryClaim", claimed); !errors.Is(err, conclave.ErrSessionClosed) {
		t.Errorf("TryClaim returned %v", err)
	}
	job, err := r.Root.Queue(r.name).Get(r.ctx, id)
	testkit.Must(r.t, err)
	if job.State != conclave.JobReady || job.Attempt != 0 {
		t.Errorf("%+v", job)
	}
}

// cancelingBody cancels a context when it is closed.
type cancelingBody struct {
	io.ReadCloser
	cancel context.CancelFunc
}

func (b cancelingBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}

// Nodes before format 7 kick delayed jobs if none is dead, and do not know the bulk operations.
func TestBulkOperationsHarmNoJobOnOldNodes(t *testing.T) {
	r := newRig(t, true)
	q := r.Root.Queue(r.name)
	_, err := q.Enqueue(r.ctx, nil, conclave.WithDelay(time.Hour))
	testkit.Must(r.t, err)
	if kicked, err := q.Kick(r.ctx, 10); err != nil || kicked != 0 {
		t.Errorf("kicked %d: %v", kicked, err)
	}
	// The client retries until its context is done. A deadline could interrupt an attempt, whose outcome
	// would be unknown, so the context ends after the fourth response.
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	var responses atomic.Int32
	admin := r.streamless(profile.AdminQueues, func(method string, pass send) (*http.Response, error) {
		res, err := pass()
		if err == nil && method == "PurgeQueue" && responses.Add(1) > 3 {
			res.Body = cancelingBody{res.Body, cancel}
		}
		return res, err
	})
	if _, err := admin.Queue(r.name).CancelByState(ctx, conclave.JobDead, ""); !errors.Is(err, conclave.ErrNotUpgraded) {
		t.Errorf("CancelByState returned %v", err)
	}
	stats, err := q.Stats(r.ctx)
	testkit.Must(r.t, err)
	if stats.Delayed != 1 {
		t.Errorf("%+v", stats)
	}
}
