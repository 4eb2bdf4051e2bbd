package recipes

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// TakeRate takes tokens from a bucket. If there are too few, the caller gets them anyway
// and has to wait, unless that is longer than it accepts: then the bucket stays as it is.
//
// A later take waits longer, unless it gets the time of a canceled one, so there is no wait queue
// and nothing has to be granted.
func TakeRate(tx Tx, cmd *logv1.TakeRate) (*logv1.TakeRateResult, *logv1.Refusal) {
	b := openRate(tx, cmd.GetName())
	rate := cmd.GetRate()
	if b.Fixed {
		rate = b.GetRate()
	}
	switch {
	case !works(rate):
		return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "no rate is set for %q, so the request needs one", cmd.GetName())
	case cmd.GetTokens() < 1 || cmd.GetTokens() > rate.GetBurst():
		return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "tokens must be 1 to the burst of %d, not %d", rate.GetBurst(), cmd.GetTokens())
	}
	// What has come since the last take is counted by this caller's rate. Otherwise one with a
	// slow rate would keep all others out: refusals are not recorded.
	b.change(tx, rate)
	b.fill(tx.Clock())
	slot, reused := b.canceledSlot(tx, cmd.GetTokens())
	wait := slot.due - b.AtMs
	if !reused {
		b.Missing += cmd.GetTokens() * rate.GetPeriodMs()
		wait = b.without(rate.GetBurst())
	}
	if late := wait - min(max(cmd.GetMaxWaitMs(), 0), maxSpan); late > 0 {
		return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_RATE_LIMITED, RetryAfterMs: late}
	}
	b.dropPassedWaits(tx)
	if reused {
		b.useSlot(tx, slot, cmd.GetTokens())
	}
	result := &logv1.TakeRateResult{WaitMs: wait, Left: b.left(), Reservation: b.reserve(tx, wait, cmd.GetTokens())}
	b.save(tx)
	return result, nil
}

// CancelRate returns the tokens of a wait. It has no effect if the wait is over or was canceled.
func CancelRate(tx Tx, cmd *logv1.CancelRate) (*logv1.CancelRateResult, *logv1.Refusal) {
	b := openRate(tx, cmd.GetName())
	b.fill(tx.Clock())
	w := rateWait{due: cmd.GetReservation().GetDueMs(), serial: cmd.GetReservation().GetSerial()}
	if !b.cancel(tx, w) {
		return &logv1.CancelRateResult{}, nil
	}
	b.save(tx)
	return &logv1.CancelRateResult{Canceled: true}, nil
}

// SetRate sets the rate of a bucket, or leaves it to the callers again.
func SetRate(tx Tx, cmd *logv1.SetRate) (*logv1.SetRateResult, *logv1.Refusal) {
	b := openRate(tx, cmd.GetName())
	b.fill(tx.Clock())
	if b.Fixed = cmd.GetRate() != nil; b.Fixed {
		if !works(cmd.GetRate()) {
			return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a rate needs tokens, a period and a burst")
		}
		b.change(tx, cmd.GetRate())
	}
	b.save(tx)
	return &logv1.SetRateResult{}, nil
}

// works reports whether a bucket can have a rate.
func works(rate *logv1.Rate) bool {
	return rate.GetTokens() > 0 && rate.GetPeriodMs() > 0 && rate.GetBurst() > 0
}

// GetRate returns what is in a bucket.
func GetRate(r Reader, q *queryv1.GetRate) (*queryv1.GetRateResult, *logv1.Refusal) {
	b := loadRate(r, q.GetName())
	b.fill(r.Clock())
	return &queryv1.GetRateResult{Rate: b.info()}, nil
}

// ListRates returns the buckets that have a record, by name.
func ListRates(r Reader, q *queryv1.ListRates) (*queryv1.ListRatesResult, *logv1.Refusal) {
	page := newPage(q.GetLimit())
	result := &queryv1.ListRatesResult{}
	listNames(r, keys.Rate, q.GetPrefix(), q.GetAfter(), q.GetVisible(), func(name string, key, value []byte) bool {
		b := &bucket{name: name}
		decode(key, value, &b.RateRecord)
		b.fill(r.Clock())
		if !b.Fixed && (q.GetFixed() || b.Missing == 0) {
			return true
		}
		if !page.reserve() {
			result.More = true
			return false
		}
		result.Rates = append(result.Rates, b.info())
		return true
	})
	return result, nil
}

func (b *bucket) info() *queryv1.RateInfo {
	return &queryv1.RateInfo{Name: b.name, Rate: b.GetRate(), Fixed: b.Fixed, Left: b.left(), FullInMs: b.without(0)}
}
