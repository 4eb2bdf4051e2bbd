package timekeeper

import (
	"slices"
	"time"
)

// span is the range in which a clock is, relative to the cluster time on this node. Its width is the
// uncertainty of the reading.
type span struct{ low, high time.Duration }

// nearest returns the offset in the span that is closest to 0.
func (s span) nearest() time.Duration { return min(max(0, s.low), s.high) }

// median returns the range of the median clock. Of two middle clocks it takes the earlier, because an
// early job does more harm than a late one.
func median(clocks []span) span {
	lows, highs := sortedEnds(clocks)
	middle := (len(clocks) - 1) / 2
	return span{lows[middle], highs[middle]}
}

func sortedEnds(clocks []span) (lows, highs []time.Duration) {
	for _, c := range clocks {
		lows, highs = append(lows, c.low), append(highs, c.high)
	}
	slices.Sort(lows)
	slices.Sort(highs)
	return lows, highs
}

// agreeing returns the largest group of clocks that may all be within Tolerance of each other. Of
// equally large groups it returns the earliest.
func agreeing(clocks []span) (largest []span) {
	lows, _ := sortedEnds(clocks)
	for _, at := range lows {
		group := slices.DeleteFunc(slices.Clone(clocks), func(c span) bool { return c.low > at || c.high+Tolerance < at })
		if len(group) > len(largest) {
			largest = group
		}
	}
	return largest
}

// source is where a node's cluster time comes from.
type source int

const (
	// unknown: the node has heard too few others since its start, and uses its own clock.
	unknown source = iota
	// guessed: the median of a quorum of clocks that disagree.
	guessed
	// held: a quorum agreed earlier, and the time has run on monotonic clocks since.
	held
	// agreed: a quorum of clocks agrees now.
	agreed
)

// survey is what a node knows about the cluster's clocks.
type survey struct {
	quorum int
	// system has the voters' system clocks, and confirmed the other nodes' held or agreed times.
	system, confirmed []span
	// overdue is set if no quorum has agreed for maxHold.
	overdue bool
	// logged is the latest time in the node's log at its start, if there is one.
	logged *time.Duration
}

// plausible returns the system clocks that are not behind the log, or all if each one is.
func (s survey) plausible() []span {
	clocks := slices.DeleteFunc(slices.Clone(s.system), func(c span) bool { return s.logged != nil && c.high+Tolerance < *s.logged })
	if len(clocks) == 0 {
		return s.system
	}
	return clocks
}

// decide returns how far a node must move its cluster time, and the new source of that time.
func (s survey) decide(current source) (time.Duration, source) {
	if group := agreeing(s.system); len(group) >= s.quorum {
		return median(group).nearest(), agreed
	}
	times := s.confirmed
	if current >= held {
		times = append(slices.Clone(times), span{})
	}
	heard := len(s.system) >= s.quorum
	switch {
	case len(times) > 0 && heard && s.overdue:
		lows, highs := sortedEnds(s.system)
		return min(max(median(times).nearest(), lows[0]), highs[len(highs)-1]), held
	case len(times) > 0:
		return median(times).nearest(), held
	case heard:
		return median(s.plausible()).nearest(), guessed
	}
	return 0, current
}
