package counter

import (
	"math"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// After a restore, IDs continue at its time in nanoseconds, and never overtake that clock. So
// the next restore continues above them, whichever backup it uses.
const (
	idsPerMicrosecond = 1000
	idsPerMillisecond = 1000 * idsPerMicrosecond
)

// lastRestore returns the record of the namespace's latest restore. It has no floor if there was none.
func lastRestore(tx core.Tx) *storagev1.RefoundRecord {
	if !core.Since(tx, core.Format8) {
		return nil
	}
	return core.LoadRecovery(tx)
}

// lastID returns the greatest ID that may have been given, here or before the restore.
func (c *counter) lastID(restore *storagev1.RefoundRecord) int64 {
	last, floor := max(c.GetValue(), 0), restore.GetFloor()
	switch {
	case floor == 0 || c.GetFloor() == floor:
		return last
	case last < floor*idsPerMicrosecond:
		return floor * idsPerMicrosecond
	}
	return last + min(givenGap, math.MaxInt64-last)
}

// checkPace rejects a take that would overtake the clock. A counter that was set beyond the
// clock is not limited.
func (c *counter) checkPace(tx core.Tx, restore *storagev1.RefoundRecord, last, count int64) *logv1.Refusal {
	if restore.GetFloor() == 0 {
		return nil
	}
	elapsed := int64(tx.Clock()) - restore.GetFloorClockMs() + 1
	now := restore.GetFloor()*idsPerMicrosecond + elapsed*idsPerMillisecond
	if last > now || last+count <= now {
		return nil
	}
	return c.refuse(logv1.Reason_REASON_OUT_OF_BOUNDS,
		"a restored counter gives at most 1,000,000,000 IDs per second; retry in %d ms", (last+count-now-1)/idsPerMillisecond+1)
}
