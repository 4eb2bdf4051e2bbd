package workload

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var deadlineScenarios = []Scenario{
	{Name: "slow-claim", Workload: history.Timers, Proves: []string{"T5"}, run: func(t *trial) { slowLastResponse(t, "ClaimJobs", time.Minute, 4*time.Second) }},
	{Name: "slow-extension", Workload: history.Timers, Proves: []string{"T5"}, run: func(t *trial) { slowLastResponse(t, "ExtendClaim", time.Minute, 4*time.Second) }},
	{Name: "slow-renewal", Workload: history.Timers, Proves: []string{"T5"}, run: func(t *trial) { slowLastResponse(t, "RenewLease", 5*time.Second, time.Minute) }},
}

// fadingTransport delays the response to one method, and lets no later request pass. It never opens a loss
// stream, so that only the client's clock can end a grant.
type fadingTransport struct {
	http.RoundTripper
	last string
	cut  atomic.Bool
}

// RoundTrip implements http.RoundTripper.
func (f *fadingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if f.cut.Load() || strings.Contains(req.URL.Path, "/Watch") {
		<-req.Context().Done()
		return nil, errors.Join(req.Context().Err(), req.Body.Close())
	}
	res, err := f.RoundTripper.RoundTrip(req)
	if err == nil && res.StatusCode == http.StatusOK && strings.HasSuffix(req.URL.Path, "/"+f.last) {
		f.cut.Store(true)
		pause.For(req.Context(), 900*time.Millisecond)
	}
	return res, err
}

// slowLastResponse partitions a worker after a slow response. Its job must be canceled before a rival gets it.
func slowLastResponse(t *trial, method string, ttl, claimFor time.Duration) {
	rival := t.session("rival").Worker("q")
	must(rival.Enqueue(t.ctx, nil, conclave.WithBackoff(time.Millisecond, time.Millisecond)))
	c := t.dial(conclave.WithoutPipeline(), conclave.WithRequestTimeout(3*time.Second),
		conclave.WithHTTPClient(&http.Client{Transport: &fadingTransport{RoundTripper: t.rawClient().Transport, last: method}}))
	ctx, cancel := context.WithTimeout(t.ctx, 5*time.Second)
	defer cancel()
	var jobs []*conclave.Job
	s, err := c.NewSession(ctx, conclave.WithTTL(ttl))
	if err == nil {
		defer s.Detach()
		jobs, err = s.Worker("q", conclave.WithClaimFor(claimFor)).TryClaim(ctx, 1)
	}
	if len(jobs) == 0 {
		t.OK(errors.Join(errAbandoned, err))
	}
	held := jobs[0].Context()
	must(rival.Claim(t.ctx, 1, conclave.ConfirmLater()))
	t.Require("T5", held.Err() != nil, "a rival has the job, and its context is live after a slow %s", method)
}
