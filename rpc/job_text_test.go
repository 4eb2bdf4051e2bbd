package rpc

import (
	"strings"
	"testing"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// What a worker reports about a job is adjusted before it is proposed, and never rejected for its content.
func TestJobTextsAreAdjusted(t *testing.T) {
	for _, c := range []struct{ name, text, reason, stack string }{
		{"plain", "a\tb\nc é", "a\tb\nc é", "a\tb\nc é"},
		{"control characters", "50%\r\x1b[0m\x00\u0085", "50%  [0m  ", "50%  [0m  "},
		{"long", strings.Repeat("x", 2<<20), strings.Repeat("x", 1024), strings.Repeat("x", 8192)},
		{"split character", strings.Repeat("€", 4000), strings.Repeat("€", 341), strings.Repeat("€", 2730)},
		{"shrinking", strings.Repeat("\u0085", 9000), strings.Repeat(" ", 1024), strings.Repeat(" ", 8192)},
	} {
		t.Run(c.name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			extend, err := planExtendClaim(&conclavev1.ExtendClaimRequest{Queue: "q", JobId: 1, Receipt: 1, Note: c.text})
			check(err)
			if note := extend.command.GetExtendClaim().GetNote(); note != c.reason {
				t.Errorf("the note is %q", note)
			}
			bury, err := planBuryJob(&conclavev1.BuryJobRequest{Queue: "q", JobId: 1, Receipt: 1, Reason: c.text, Stack: c.text})
			check(err)
			request := &conclavev1.NackJobRequest{Queue: "q", JobId: 1, Receipt: 1, Reason: c.text, Stack: c.text}
			nack, err := planNackJob(request)
			check(err)
			inner := &conclavev1.TxnRequest{Failure: []*conclavev1.TxnOp{{Op: &conclavev1.TxnOp_NackJob{NackJob: request}}}}
			txn, err := planTxn(&conclavev1.TxnRequest{Success: []*conclavev1.TxnOp{{Op: &conclavev1.TxnOp_Txn{Txn: inner}}}})
			check(err)
			nested := txn.command.GetTxn().GetSuccess()[0].GetTxn().GetFailure()[0].GetNackJob()
			for _, outcome := range []interface {
				GetReason() string
				GetStack() string
			}{bury.command.GetBuryJob(), nack.command.GetNackJob(), nested} {
				if outcome.GetReason() != c.reason || outcome.GetStack() != c.stack {
					t.Errorf("%T has the reason %q and the stack %q", outcome, outcome.GetReason(), outcome.GetStack())
				}
			}
		})
	}
}
