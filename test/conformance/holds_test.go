package conformance

import "time"

// enter begins a block of the driver's shared object for the mutex "m".
func (r *rig) enter(with fields) *operation {
	with["name"] = "m"
	block := r.start("enter", with)
	block.ok()
	return block
}

// stillHolds requires that the driver and the cluster agree that a hold is current.
func (o *operation) stillHolds() {
	o.require(o.held(), "the hold of a running block has ended")
	o.do("put", fields{"key": "k", "value": "v", "guard": o})
}

// holdCases are about changing and releasing holds.
var holdCases = map[string]func(*rig){
	"BlockReleasesItsOwnSlot": func(r *rig) {
		first, second := r.enter(fields{"slots": 2}), r.enter(fields{"slots": 2})
		r.do("release", fields{"of": second})
		first.stillHolds()
		third := r.enter(fields{"slots": 2})
		r.do("release", fields{"of": first})
		third.stillHolds()
	},

	"UnidentifiedBlocksKeepTheirSlots": func(r *rig) {
		var blocks []*operation
		for range 3 {
			blocks = append(blocks, r.enter(fields{"slots": 3, "direct": true}))
		}
		r.do("release", fields{"of": blocks[1]})
		blocks[0].stillHolds()
		blocks[2].stillHolds()
		r.do("release", fields{"of": blocks[2]})
		blocks[0].stillHolds()
		r.do("release", fields{"of": blocks[0]})
		r.take("m")
	},

	"LostBlockSparesItsSuccessor": func(r *rig) {
		for _, direct := range []bool{false, true} {
			lost := r.enter(fields{"direct": direct})
			r.breakHold("m")
			r.until("the loss", func() bool { return !lost.held() })
			successor := r.enter(fields{"direct": direct})
			r.start("release", fields{"of": lost}).fails()
			successor.stillHolds()
			r.start("release", fields{"of": successor}).response() // it may report the other block's loss
			r.require(r.mutex("m").Hold == nil, "the mutex is held after both blocks have ended")
		}
	},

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
