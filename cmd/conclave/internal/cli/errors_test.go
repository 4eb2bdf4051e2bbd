package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
)

func TestExplain(t *testing.T) {
	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	holder := &conclave.Card{Identity: "worker-7", Host: "h7"}
	for _, c := range []struct {
		name string
		ctx  context.Context
		err  error
		want string
		code int
	}{
		{"a child's exit code says all", nil, Exit(7, ""), "", 7},
		{"usage", nil, UsageErrorf("--ttl %s: give more", "0s"), "--ttl 0s: give more", ExitUsage},
		{"usage with the SDK's words", nil, UsageErrorf("--endpoints: %w", &conclave.Error{Reason: "INVALID_ARGUMENT", Op: "dial", Message: "no URL"}),
			"--endpoints: no URL", ExitUsage},
		{"held", nil, &conclave.Error{Op: `lock mutex "m"`, Reason: "HELD", Message: "somebody else holds the mutex", Holder: holder},
			`lock mutex "m": somebody else holds the mutex; held by worker-7 on h7`, ExitNo},
		{"stale token with the current one", nil, &conclave.Error{Reason: "STALE_TOKEN", Message: "the mutex is held with another token", Token: 9},
			"the mutex is held with another token (the current token is 9)", ExitFailed},
		{"stale receipt with the current one", nil, &conclave.Error{Reason: "STALE_RECEIPT", Message: "the job has been claimed again", Token: 9},
			"the job has been claimed again (the current receipt is 9)", ExitFailed},
		{"a number that is there already is not told twice", nil, &conclave.Error{Reason: "COMPACTED", Message: "compacted up to 12", Revision: 12},
			"compacted up to 12", ExitFailed},
		{"no quorum", nil, &conclave.Error{Op: `put "a"`, Reason: "NO_QUORUM"},
			`put "a": the cluster has no quorum, so the request had no effect; find the missing nodes with conclave endpoint status`, ExitUnavailable},
		{"unknown", nil, &conclave.Error{Reason: "OUTCOME_UNKNOWN"},
			"the outcome is unknown, because there was no response; check the state before retrying", ExitUnavailable},
		{"deadline without an answer", nil, fmt.Errorf("get: %w", context.DeadlineExceeded),
			"no response from http://a:1 within 0s; see conclave endpoint health, or set a longer --timeout", ExitUnavailable},
		{"interrupted", canceled, context.Canceled, "interrupted", ExitFailed},
		{"interrupted while it waited for an answer", canceled, errors.Join(context.Canceled, conclave.ErrOutcomeUnknown),
			"interrupted; the operation may have taken effect", ExitFailed},
		{"lost", nil, Lost("mutex x was lost", errors.New("the session expired")), "mutex x was lost: the session expired", ExitLost},
		{"one line", nil, errors.New("two\nlines"), "two lines", ExitFailed},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx := c.ctx
			if ctx == nil {
				ctx = context.Background()
			}
			a := &App{endpoints: []string{"http://a:1"}}
			got, code := a.Explain(ctx, c.err)
			if got != c.want || code != c.code {
				t.Errorf("got %q with code %d;\nwant %q with code %d", got, code, c.want, c.code)
			}
		})
	}
}

func TestLongNamesAreCut(t *testing.T) {
	a := &App{}
	got, _ := a.Explain(context.Background(), &conclave.Error{Op: "put " + strings.Repeat("k", 5000), Message: "the key is too long"})
	if len(got) > 200 || !strings.HasSuffix(got, "…: the key is too long") {
		t.Errorf("got %d bytes, %q", len(got), got)
	}
}

// The port that an endpoint without one stands for is named.
func TestPortOfEndpointIsNamed(t *testing.T) {
	for endpoint, want := range map[string]string{
		"a:1":       "cannot reach a:1 (",
		"http://a":  "cannot reach http://a on port 80 (nodes listen on 7400 by default) (",
		"a":         "cannot reach a on port 80 (",
		"https://a": "cannot reach https://a on port 443 (",
	} {
		a := &App{endpoints: []string{endpoint}}
		got, _ := a.Explain(context.Background(), &conclave.Error{Reason: "UNAVAILABLE", Message: "no answer"})
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s", endpoint, got)
		}
	}
}
