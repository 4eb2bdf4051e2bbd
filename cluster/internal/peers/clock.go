package peers

import (
	"net/http"
	"time"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// ClockReading is what a node's clocks showed at some moment between Asked and Received.
type ClockReading struct {
	Asked, Received time.Time
	// System is the node's system clock, rounded down to Precision.
	System    time.Time
	Precision time.Duration
	// Cluster is the node's cluster time, or zero if no quorum has confirmed it.
	Cluster time.Time
}

// Clocks returns the latest reading of the node's clocks, nil if there is none.
func (p *Peer) Clocks() *ClockReading { return p.clocks.Load() }

// readClocks returns the reading in a status that has just arrived, nil if it has none. Releases up to
// 0.4.0 report no clocks, but their HTTP server dates each response.
func readClocks(asked time.Time, clocks *peerv1.Clocks, header http.Header) *ClockReading {
	r := &ClockReading{Asked: asked, Received: time.Now(), System: time.UnixMicro(clocks.GetSystemUs()), Precision: time.Microsecond}
	if clocks == nil {
		date, err := http.ParseTime(header.Get("Date"))
		if err != nil {
			return nil
		}
		r.System, r.Precision = date, time.Second
	}
	if us := clocks.GetClusterUs(); us != 0 {
		r.Cluster = time.UnixMicro(us)
	}
	return r
}
