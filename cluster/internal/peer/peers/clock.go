package peers

import (
	"time"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// ClockReading is what a node's clocks showed at some moment between Asked and Received.
type ClockReading struct {
	Asked, Received time.Time
	// System is the node's system clock, rounded down to a microsecond.
	System time.Time
	// Cluster is the node's cluster time, or zero if no quorum has confirmed it.
	Cluster time.Time
}

// Clocks returns the latest reading of the node's clocks, nil if there is none.
func (p *Peer) Clocks() *ClockReading { return p.clocks.Load() }

// readClocks returns the reading in a status that has just arrived, or nil if it has none.
func readClocks(asked time.Time, clocks *peerv1.Clocks) *ClockReading {
	if clocks == nil {
		return nil
	}
	r := &ClockReading{Asked: asked, Received: time.Now(), System: time.UnixMicro(clocks.GetSystemUs())}
	if us := clocks.GetClusterUs(); us != 0 {
		r.Cluster = time.UnixMicro(us)
	}
	return r
}
