package rate

import (
	"math/bits"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A bucket is what is missing in it at some log clock, in units of which one token is as
// many as its period has milliseconds. So the rate's tokens are the units that come back
// in each millisecond, and nothing is ever rounded. A full bucket has no record.

// maxMissing limits the units that a change of rate carries over.
const maxMissing = 1 << 62

// Bucket is the bucket of a name.
type Bucket struct {
	storagev1.RateRecord
	name string
	// tracked selects the rules of format 7: waits have reservations, and a change of rate leaves
	// an empty bucket at worst.
	tracked bool
}

func rateKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Rate), name)
}

func loadRate(r core.Reader, name string) *Bucket {
	b := &Bucket{name: name}
	core.Load(r, rateKey(r, name), &b.RateRecord)
	return b
}

// openRate loads a bucket for a command. A record with a serial stays tracked, so that no wait
// is granted without being recorded.
func openRate(tx core.Tx, name string) *Bucket {
	b := loadRate(tx, name)
	b.tracked = core.Since(tx, core.Format7) || b.Serial != 0
	if b.tracked && b.Serial == 0 {
		b.Serial, b.PinnedMs = 1, b.AtMs+b.Without(b.GetRate().GetBurst())
	}
	return b
}

// Fill adds what has come since the record was written. What overflows reduces the excess.
func (b *Bucket) Fill(now core.Clock) {
	passed, full := int64(now)-b.AtMs, b.Without(0)
	switch {
	case passed < full:
		b.Missing -= passed * b.GetRate().GetTokens()
	case passed-full < b.timeFor(b.Excess):
		b.Missing, b.Excess = 0, b.Excess-(passed-full)*b.GetRate().GetTokens()
	default:
		b.Missing, b.Excess = 0, 0
	}
	b.AtMs = int64(now)
}

// Without returns the milliseconds until no more than so many tokens are missing.
func (b *Bucket) Without(tokens int64) int64 {
	return b.timeFor(b.Missing - tokens*b.GetRate().GetPeriodMs())
}

// timeFor returns the milliseconds in which so many units come back.
func (b *Bucket) timeFor(units int64) int64 {
	if units <= 0 {
		return 0
	}
	return (units-1)/b.GetRate().GetTokens() + 1
}

// Left returns how many whole tokens are in the bucket.
func (b *Bucket) Left() int64 {
	rate := b.GetRate()
	return max(0, rate.GetBurst()*rate.GetPeriodMs()-b.Missing) / max(1, rate.GetPeriodMs())
}

// Change gives the bucket another rate. As many tokens are missing as before, but a tracked bucket
// is at worst empty when the waits that it has granted end.
func (b *Bucket) Change(tx core.Tx, rate *logv1.Rate) {
	if b.GetRate() == nil || proto.Equal(b.GetRate(), rate) {
		b.Rate = rate
		return
	}
	granted := b.Without(b.GetRate().GetBurst())
	if units := b.Missing + b.Excess; units > 0 {
		from, to := b.GetRate().GetPeriodMs(), rate.GetPeriodMs()
		missing := (units-1)/from + 1
		b.Missing, b.Excess = min(missing, maxMissing/to)*to, 0
		if core.Since(tx, core.Format15) { // the refilled part of the last token is kept, rounded down to a unit
			high, low := bits.Mul64(uint64(missing*from-units), uint64(to))
			refilled, _ := bits.Div64(high, low, uint64(from))
			b.Missing = max(0, b.Missing-int64(refilled))
		}
	}
	b.Rate = rate
	if b.tracked {
		b.Serial++
		b.ChangedSerial = b.Serial
		b.emptyAfter(granted)
	}
}

// emptyAfter moves missing units to the excess, so that the bucket is at worst empty after ms.
func (b *Bucket) emptyAfter(ms int64) {
	rate := b.GetRate()
	overflow, coming := bits.Mul64(uint64(ms), uint64(rate.GetTokens()))
	if debt := b.Missing - rate.GetBurst()*rate.GetPeriodMs(); overflow == 0 && debt > 0 && uint64(debt) > coming {
		b.Missing -= debt - int64(coming)
		b.Excess += debt - int64(coming)
	}
}

// save writes the record, or removes it if the bucket is full and has no rate of its own.
// A timer looks when that will be the case; one per record is enough, as it can look again.
func (b *Bucket) save(tx core.Tx) {
	full := b.Missing == 0 && b.Excess == 0
	if full {
		b.dropAllWaits(tx)
	}
	if !b.Fixed && full {
		core.ClearTimer(tx, core.Clock(b.LookMs), timerRate, core.NameColumn(b.name))
		tx.Delete(rateKey(tx, b.name))
		return
	}
	if (!b.Fixed || b.Waits > 0) && b.LookMs == 0 {
		b.LookMs = int64(core.Later(tx, b.Without(0)+b.timeFor(b.Excess)))
		core.SetTimer(tx, core.Clock(b.LookMs), timerRate, core.NameColumn(b.name))
	}
	core.Save(tx, rateKey(tx, b.name), &b.RateRecord)
}

// forgetRate removes the records of a bucket that is full again.
func forgetRate(tx core.Tx, timer core.DueTimer) (work int) {
	b := loadRate(tx, core.ReadName(timer.Columns))
	work = 1 + int(b.Waits)/core.RecordsPerUnit
	b.Fill(tx.Clock())
	b.dropPassedWaits(tx)
	b.LookMs = 0
	b.save(tx)
	return work
}
