package translate

import (
	"cmp"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// LogRate translates a rate: per second, with a burst of one period, unless it says otherwise.
func LogRate(r *conclavev1.Rate) *logv1.Rate {
	if r == nil {
		return nil
	}
	return &logv1.Rate{
		Tokens:   r.GetTokens(),
		PeriodMs: cmp.Or(Millis(r.GetPeriod()), time.Second.Milliseconds()),
		Burst:    cmp.Or(r.GetBurst(), r.GetTokens()),
	}
}

// Rate returns what is in a bucket for the API.
func Rate(r *queryv1.RateInfo) *conclavev1.RateState {
	return &conclavev1.RateState{
		Name: r.GetName(), Rate: apiRate(r.GetRate()), Set: r.GetFixed(), Left: r.GetLeft(), FullIn: OptionalDuration(r.GetFullInMs()),
	}
}

func apiRate(r *logv1.Rate) *conclavev1.Rate {
	if r == nil {
		return nil
	}
	return &conclavev1.Rate{Tokens: r.GetTokens(), Period: Duration(r.GetPeriodMs()), Burst: r.GetBurst()}
}
