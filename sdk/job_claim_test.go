package conclave

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// The service has applied the transaction that acks a job, and an extension overtakes its response.
func TestExtensionOvertakesTheAckInATransaction(t *testing.T) {
	for name, acked := range map[string]bool{"acked": true, "lost": false} {
		t.Run(name, func(t *testing.T) {
			claimed := make(chan *Job, 1)
			node := &fakeNode{
				claim: func() (*conclavev1.ClaimJobsResponse, error) {
					return &conclavev1.ClaimJobsResponse{Jobs: []*conclavev1.ClaimedJob{{JobId: 1, Receipt: 5, Attempt: 1, MaxAttempts: 3}}}, nil
				},
				extend: func() error {
					return refusal(connect.CodeNotFound, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_JOB_NOT_FOUND})
				},
				txn: func(*conclavev1.TxnRequest) (*conclavev1.TxnResponse, error) {
					if err := (<-claimed).Progress(t.Context(), "late"); !errors.Is(err, ErrJobNotFound) {
						t.Errorf("the extension returned %v", err)
					}
					return &conclavev1.TxnResponse{Succeeded: acked}, nil
				},
			}
			c := dial(t, []string{node.serve(t)})
			s, err := c.NewSession(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			jobs, err := s.Worker("q").Claim(t.Context(), 1)
			if err != nil {
				t.Fatal(err)
			}
			job := jobs[0]
			claimed <- job
			if _, err := c.Txn().Then(job.OpAck()).Commit(job.Context()); err != nil {
				t.Fatal(err)
			}
			want := ErrReleased
			if !acked { // the next extension finds the loss
				if err := job.Progress(t.Context(), "later"); !errors.Is(err, ErrJobNotFound) {
					t.Errorf("the second extension returned %v", err)
				}
				want = ErrLost
			}
			if cause := context.Cause(job.Context()); !errors.Is(cause, want) {
				t.Errorf("the job ended with %v, want %v", cause, want)
			}
		})
	}
}

// Promise T5: the server starts the new time before its response arrives.
func TestSlowExtensionCountsFromItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const claimFor, delay = 8 * time.Second, time.Second
		node := &fakeNode{
			claim: func() (*conclavev1.ClaimJobsResponse, error) {
				return &conclavev1.ClaimJobsResponse{Jobs: []*conclavev1.ClaimedJob{{JobId: 1, Receipt: 5, Attempt: 1, MaxAttempts: 3}}}, nil
			},
			extend: func() error {
				<-time.After(delay)
				return nil
			},
		}
		c := dial(t, []string{"http://node"}, network{"node": node.handler()}.everywhere(), WithoutPipeline())
		s := testkit.Value(c.NewSession(t.Context()))(t)
		job := testkit.Value(s.Worker("q", WithClaimFor(claimFor)).TryClaim(t.Context(), 1))(t)[0]
		testkit.Must(t, job.Progress(t.Context(), "slow"))
		if left := job.claim.Left(); left > claimFor-delay {
			t.Errorf("the client counts on %v, but the server may end the claim in %v", left, claimFor-delay)
		}
	})
}
