package holds

import (
	"errors"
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
