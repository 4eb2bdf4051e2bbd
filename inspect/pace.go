package inspect

import "time"

// pace limits the share of time that repeated work takes.
type pace struct {
	// least is the shortest pause, and factor how much longer than the work a pause is.
	least  time.Duration
	factor time.Duration
	last   time.Duration
}

// after returns the pause after work that took some time. The shorter of the last two runs counts, so
// that one stall of the machine does not cause a long pause.
func (p *pace) after(took time.Duration) time.Duration {
	pause := max(p.least, p.factor*min(took, p.last))
	p.last = took
	return pause
}
