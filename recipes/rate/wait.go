package rate

import (
	"fmt"
	"math"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// The tokens of a canceled wait cannot simply go back into the bucket: the next caller would get
// the time of a later wait, and both would proceed at once. They go back only if no pending wait
// ends later. Until then the canceled wait is a slot, whose time another caller can take.

const (
	// maxRateWaits limits the reservations of a bucket, and thereby the work of one command.
	// Further waits cannot be canceled.
	maxRateWaits = 10_000
	// slotSearch limits how many slots a take examines.
	slotSearch = 100
)

// rateWait is a reservation. Pending ones sort latest first, canceled ones earliest first.
type rateWait struct {
	canceled            bool
	due, serial, tokens int64
}

func (b *Bucket) waitsKey(r core.Reader) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.RateWait), b.name)
}

// dueKey returns the prefix of the waits that end at a time.
func (b *Bucket) dueKey(r core.Reader, canceled bool, due int64) []byte {
	if canceled {
		return keys.I64(keys.U8(b.waitsKey(r), 1), due)
	}
	return keys.I64(keys.U8(b.waitsKey(r), 0), -due)
}

func (b *Bucket) waitKey(r core.Reader, w rateWait) []byte {
	return keys.I64(b.dueKey(r, w.canceled, w.due), w.serial)
}

// waitsBetween returns up to limit pending or canceled waits that end from first to last.
func (b *Bucket) waitsBetween(r core.Reader, canceled bool, first, last int64, limit int) (waits []rateWait) {
	if b.Waits == 0 {
		return nil
	}
	if !canceled {
		first, last = last, first
	}
	columns := len(b.waitsKey(r)) + 1
	r.Scan(b.dueKey(r, canceled, first), keys.After(b.dueKey(r, canceled, last)), func(key, value []byte) bool {
		w := rateWait{canceled: canceled}
		due, rest, err := keys.ReadI64(key[columns:])
		if err == nil {
			w.serial, _, err = keys.ReadI64(rest)
		}
		if err != nil {
			panic(fmt.Sprintf("recipes: wait %x of a rate limit: %v", key, err))
		}
		var rec storagev1.RateWaitRecord
		core.Decode(key, value, &rec)
		w.due, w.tokens = max(due, -due), rec.GetTokens()
		waits = append(waits, w)
		return len(waits) < limit
	})
	return waits
}

func (b *Bucket) addWait(tx core.Tx, w rateWait) {
	core.Save(tx, b.waitKey(tx, w), &storagev1.RateWaitRecord{Tokens: w.tokens})
	b.Waits++
}

func (b *Bucket) dropWait(tx core.Tx, w rateWait) {
	tx.Delete(b.waitKey(tx, w))
	b.Waits--
}

func (b *Bucket) dropPassedWaits(tx core.Tx) { b.dropWaitsUntil(tx, b.AtMs) }

func (b *Bucket) dropAllWaits(tx core.Tx) { b.dropWaitsUntil(tx, math.MaxInt64) }

func (b *Bucket) dropWaitsUntil(tx core.Tx, last int64) {
	for _, canceled := range []bool{false, true} {
		for _, w := range b.waitsBetween(tx, canceled, 0, last, maxRateWaits) {
			b.dropWait(tx, w)
		}
	}
}

// reserve records a wait. It returns nil if there is none, or it cannot be canceled.
func (b *Bucket) reserve(tx core.Tx, wait, tokens int64) *logv1.RateReservation {
	if !b.tracked || wait == 0 {
		return nil
	}
	due := b.AtMs + wait
	if b.Waits >= maxRateWaits {
		b.PinnedMs = max(b.PinnedMs, due)
		return nil
	}
	b.Serial++
	b.addWait(tx, rateWait{due: due, serial: b.Serial, tokens: tokens})
	return &logv1.RateReservation{DueMs: due, Serial: b.Serial}
}

// atCurrentRate reports whether a wait was granted since the last change of rate.
func (b *Bucket) atCurrentRate(w rateWait) bool { return w.serial > b.ChangedSerial }

// canceledSlot returns the earliest canceled wait whose time a take can have.
func (b *Bucket) canceledSlot(r core.Reader, tokens int64) (rateWait, bool) {
	for _, w := range b.waitsBetween(r, true, b.AtMs+1, math.MaxInt64, slotSearch) {
		if w.tokens >= tokens && b.atCurrentRate(w) {
			return w, true
		}
	}
	return rateWait{}, false
}

// useSlot takes tokens from a canceled wait.
func (b *Bucket) useSlot(tx core.Tx, slot rateWait, tokens int64) {
	b.dropWait(tx, slot)
	if slot.tokens -= tokens; slot.tokens > 0 {
		b.addWait(tx, slot)
	}
}

// cancel turns a pending wait into a slot, and reports whether there was one.
func (b *Bucket) cancel(tx core.Tx, w rateWait) bool {
	var rec storagev1.RateWaitRecord
	if w.due <= b.AtMs || !core.Load(tx, b.waitKey(tx, w), &rec) {
		return false
	}
	b.dropPassedWaits(tx)
	b.dropWait(tx, w)
	w.canceled, w.tokens = true, rec.GetTokens()
	b.addWait(tx, w)
	b.refund(tx)
	return true
}

// refund returns the tokens of the slots after the last pending wait.
func (b *Bucket) refund(tx core.Tx) {
	last := max(b.AtMs, b.PinnedMs)
	for _, w := range b.waitsBetween(tx, false, b.AtMs, math.MaxInt64, 1) {
		last = max(last, w.due)
	}
	var older int64 // tokens that were reserved at another rate
	period := b.GetRate().GetPeriodMs()
	for _, w := range b.waitsBetween(tx, true, last+1, math.MaxInt64, maxRateWaits) {
		b.dropWait(tx, w)
		if b.atCurrentRate(w) {
			b.Missing = max(0, b.Missing-w.tokens*period)
		} else {
			older += w.tokens
		}
	}
	if older > 0 {
		b.emptyAfter(last - b.AtMs)
		b.Excess -= min(older, b.Excess/period) * period
	}
}
