package counter

import (
	"math"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file only replays old entries.

// skipIssuedIDs raises every counter that has issued IDs, for a restore of a release whose restores had no floor.
func skipIssuedIDs(tx core.Tx, cmd *logv1.Refound) {
	if cmd.GetFloor() != 0 {
		return
	}
	var given []*counter
	core.ScanNames(tx, keys.Counter, "", "", func(name string, key, value []byte) bool {
		c := &counter{name: name}
		if core.Decode(key, value, &c.CounterRecord); c.GetGiven() > 0 {
			given = append(given, c)
		}
		return true
	})
	for _, c := range given {
		c.Given = c.GetValue() + min(givenGap, math.MaxInt64-c.GetValue())
		c.set(tx, c.Given)
	}
}
