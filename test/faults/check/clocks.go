package check

import (
	"maps"
	"slices"
	"time"
)

// clockFault is the fault that only moves wall clocks.
const clockFault = "F13"

// clusterTimeError returns how far the cluster time may have been ahead until a moment, and whether it may have
// been wrong at all. Unless the cluster has only one node, one clock alone cannot move it (promise T7).
func (b *book) clusterTimeError(until time.Duration) (ahead time.Duration, possible bool) {
	furthest, needed := make(map[string]time.Duration), 2
	for _, i := range b.clockMoves {
		if r := &b.records[i]; r.Call <= until {
			if furthest[r.Node] = max(furthest[r.Node], r.TTL); r.Token == 1 {
				needed = 1
			}
		}
	}
	if len(furthest) < needed {
		return 0, false
	}
	return slices.Sorted(maps.Values(furthest))[len(furthest)-needed], true
}
