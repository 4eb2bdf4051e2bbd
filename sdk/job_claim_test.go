package conclave

import (
	"context"
	"errors"
	"testing"

	"connectrpc.com/connect"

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
