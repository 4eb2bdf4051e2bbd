package rate

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// TakeRate takes tokens from a bucket. If there are too few, the caller gets them anyway
// and has to wait, unless that is longer than it accepts: then the bucket stays as it is.
//
// A later take waits longer, unless it gets the time of a canceled wait, so there is no wait queue
// and nothing has to be granted.
func TakeRate(tx core.Tx, cmd *logv1.TakeRate) (*logv1.TakeRateResult, *logv1.Refusal) {
	b := openRate(tx, cmd.GetName())
	rate := cmd.GetRate()
	if b.Fixed {
		rate = b.GetRate()
	}
	switch {
	case !Valid(rate):
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "no rate is set for %q, so the request needs one", cmd.GetName())
	case cmd.GetTokens() < 1 || cmd.GetTokens() > rate.GetBurst():
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "tokens must be 1 to the burst of %d, not %d", rate.GetBurst(), cmd.GetTokens())
	}
	// What has come since the last take is counted by this caller's rate. Otherwise one with a
	// slow rate would keep all others out: refusals are not recorded.
	b.Change(tx, rate)
	b.Fill(tx.Clock())
	slot, reused := b.canceledSlot(tx, cmd.GetTokens())
	wait := slot.due - b.AtMs
	if !reused {
		b.Missing += cmd.GetTokens() * rate.GetPeriodMs()
		wait = b.Without(rate.GetBurst())
	}
	if late := wait - min(max(cmd.GetMaxWaitMs(), 0), core.MaxSpan); late > 0 {
		return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_RATE_LIMITED, RetryAfterMs: late}
	}
	b.dropPassedWaits(tx)
	if reused {
		b.useSlot(tx, slot, cmd.GetTokens())
	}
	result := &logv1.TakeRateResult{WaitMs: wait, Left: b.Left(), Reservation: b.reserve(tx, wait, cmd.GetTokens())}
	b.save(tx)
	return result, nil
}

// CancelRate returns the tokens of a wait. It has no effect if the wait is over or was canceled.
func CancelRate(tx core.Tx, cmd *logv1.CancelRate) (*logv1.CancelRateResult, *logv1.Refusal) {
	return &logv1.CancelRateResult{Canceled: cancelWait(tx, cmd.GetName(), cmd.GetReservation())}, nil
}

// cancelWait reports whether there was a wait to cancel.
func cancelWait(tx core.Tx, name string, reservation *logv1.RateReservation) bool {
	b := openRate(tx, name)
	b.Fill(tx.Clock())
	if !b.cancel(tx, rateWait{due: reservation.GetDueMs(), serial: reservation.GetSerial()}) {
		return false
	}
	b.save(tx)
	return true
}

// SetRate sets the rate of a bucket, or leaves it to the callers again.
func SetRate(tx core.Tx, cmd *logv1.SetRate) (*logv1.SetRateResult, *logv1.Refusal) {
	b := openRate(tx, cmd.GetName())
	b.Fill(tx.Clock())
	if b.Fixed = cmd.GetRate() != nil; b.Fixed {
		if !Valid(cmd.GetRate()) {
			return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a rate needs tokens, a period and a burst")
		}
		b.Change(tx, cmd.GetRate())
	}
	b.save(tx)
	return &logv1.SetRateResult{}, nil
}

// Valid reports whether a bucket can have a rate.
func Valid(rate *logv1.Rate) bool {
	return rate.GetTokens() > 0 && rate.GetPeriodMs() > 0 && rate.GetBurst() > 0
}

// GetRate returns what is in a bucket.
func GetRate(r core.Reader, q *queryv1.GetRate) (*queryv1.GetRateResult, *logv1.Refusal) {
	b := loadRate(r, q.GetName())
	b.Fill(r.Clock())
	return &queryv1.GetRateResult{Rate: b.info()}, nil
}

// ListRates returns the buckets that have a record, by name.
func ListRates(r core.Reader, q *queryv1.ListRates) (*queryv1.ListRatesResult, *logv1.Refusal) {
	page := core.NewPage(q.GetLimit())
	result := &queryv1.ListRatesResult{}
	core.ListNames(r, keys.Rate, q.GetPrefix(), q.GetAfter(), q.GetVisible(), func(name string, key, value []byte) bool {
		b := &Bucket{name: name}
		core.Decode(key, value, &b.RateRecord)
		b.Fill(r.Clock())
		if !b.Fixed && (q.GetFixed() || b.Missing == 0) {
			return true
		}
		if !page.Reserve() {
			result.More = true
			return false
		}
		result.Rates = append(result.Rates, b.info())
		return true
	})
	return result, nil
}

func (b *Bucket) info() *queryv1.RateInfo {
	return &queryv1.RateInfo{Name: b.name, Rate: b.GetRate(), Fixed: b.Fixed, Left: b.Left(), FullInMs: b.Without(0)}
}
