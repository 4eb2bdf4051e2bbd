package leader

import "time"

// Time is the time of day that the nodes of a cluster share.
type Time interface {
	Now() time.Time
	// Known reports whether Now is based on a quorum of clocks, and Agreed whether they agree with it now.
	Known() bool
	Agreed() bool
}

// systemTime is the Time of a node without peers.
type systemTime struct{}

// Now implements Time.
func (systemTime) Now() time.Time { return time.Now() }

// Known implements Time.
func (systemTime) Known() bool { return true }

// Agreed implements Time.
func (systemTime) Agreed() bool { return true }
