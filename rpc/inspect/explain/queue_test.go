package explain

import (
	"strings"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

func TestNoKickIsAdvisedForASuspect(t *testing.T) {
	for _, suspect := range []bool{false, true} {
		e := &Explainer{out: &conclavev1.ExplainResponse{}}
		e.job(0, "q", &queryv1.JobInfo{JobId: 1, State: logv1.JobState_JOB_STATE_DELAYED, Attempt: 2, Suspect: suspect})
		if text := e.out.String(); strings.Contains(text, "kick") == suspect {
			t.Errorf("suspect %t: %s", suspect, text)
		}
	}
}
