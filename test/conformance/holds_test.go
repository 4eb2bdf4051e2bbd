package conformance

import "time"

// holdCases are about changing and releasing holds.
var holdCases = map[string]func(*rig){
	// Readers may have the mutex, so the writer must not continue.
	"UnknownDowngrade": func(r *rig) {
		hold := r.lock(longTTL)
		r.Handle("ChangeLock", unacknowledged)
		r.start("downgrade", fields{"of": hold, "timeout_ms": time.Second}).fails("OUTCOME_UNKNOWN")
		r.require(!hold.held(), "the hold passes its check, although it may be shared")
		hold.event("lost")
		r.take("m")
	},
}
