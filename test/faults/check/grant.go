package check

import (
	"slices"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// checkGrants proves for the holds of all recipes, when administrators break them and
// clients shut down:
//
//   - every hold has a valid token, and the service accepts it as a guard while its holder
//     believes in it, unless it was broken;
//   - nobody gets a hold during a conflicting one, unless one of them was a claim that was canceled;
//   - a later conflicting hold of another session has a higher token, unless it was broken;
//   - a guarded write that starts after a break was acknowledged is rejected;
//   - no holder believes in a hold one TTL after its break was acknowledged, even if the
//     grant's response arrived after the break.
//
// With release_on_disconnect, the second and third have two more exceptions; see disconnects.excuses.
//
// There is no tolerance: a hold counts only until its context was last seen to be live.
// That a connected holder learns of a break much sooner is not checked.
func checkGrants(b *book, t *tally) {
	names := make(map[[2]string]*contest)
	var order []*contest
	disconnects := b.disconnects()
	for i := range b.records {
		r := &b.records[i]
		if r.Grant == nil {
			continue
		}
		key := [2]string{r.Namespace, r.Grant.Name}
		c := names[key]
		if c == nil {
			c = &contest{tally: t, disconnects: disconnects}
			names[key], order = c, append(order, c)
		}
		switch {
		case r.Kind == history.GrantHeld:
			c.holds = append(c.holds, i)
		case r.Kind == history.GuardedWrite:
			c.writes = append(c.writes, i)
		case r.Kind == history.GrantBroken && r.Outcome != history.Refused:
			c.breaks = append(c.breaks, i)
		}
	}
	for _, c := range order {
		for _, i := range c.holds {
			c.hold(i)
		}
		for _, i := range c.breaks {
			c.afterBreak(i)
		}
	}
}

// contest has the records of one name.
type contest struct {
	*tally
	disconnects   *disconnects
	holds, writes []int
	breaks        []int // that took effect, or may have
}

// mayBeBroken reports whether a break of a hold had been requested by a moment.
func (c *contest) mayBeBroken(hold *history.Record, by time.Duration) bool {
	return slices.ContainsFunc(c.breaks, func(i int) bool {
		return c.records[i].Grant.Token == hold.Grant.Token && c.records[i].Call <= by
	})
}

// supersedes reports whether a hold follows one whose client was disconnected, and could not know that yet.
func (c *contest) supersedes(next, stale *history.Record) bool {
	return stale.Grant.Token < next.Grant.Token && stale.Lease != next.Lease && c.disconnects.excuses(stale, next.Call, true)
}

func (c *contest) hold(i int) {
	c.checked(i)
	r := &c.records[i]
	g := r.Grant
	if g.Token <= 0 || g.Token >= tokenLimit {
		c.violation([]int{i}, "the %s %q was held with the token %d", g.Recipe, g.Name, g.Token)
		return
	}
	if !r.Succeeded {
		return
	}
	for _, w := range c.writes {
		write := &c.records[w]
		c.checked(w)
		if write.Grant.Token == g.Token && write.Reason == GuardFailed && r.Call <= write.Call && write.Return <= r.Return && !c.mayBeBroken(r, write.Return) {
			c.violation([]int{i, w}, "the %s %q was held without a grant: its token %d was rejected", g.Recipe, g.Name, g.Token)
		}
	}
	for _, o := range c.holds {
		other := &c.records[o]
		switch {
		case o == i, !g.Exclusive && !other.Grant.Exclusive, other.Call < r.Call:
		case c.supersedes(r, other), c.supersedes(other, r):
		case other.Call > r.Return:
			if other.Succeeded && other.Lease != r.Lease && other.Grant.Token <= g.Token && !c.mayBeBroken(other, other.Call) {
				c.violation([]int{o, i}, "the %s %q was held with the token %d after %d", g.Recipe, g.Name, other.Grant.Token, g.Token)
			}
		case !other.Succeeded && other.Grant.Token < g.Token: // a late response, already known to be lost
		case g.Recipe != "claim":
			c.violation([]int{o, i}, "the %s %q had two holders, with the tokens %d and %d", g.Recipe, g.Name, g.Token, other.Grant.Token)
		case !c.mayBeBroken(r, other.Call) && !c.mayBeBroken(other, other.Call):
			c.violation([]int{o, i}, "the %s %q had two holders without a break, with the tokens %d and %d", g.Recipe, g.Name, g.Token, other.Grant.Token)
		}
	}
}

func (c *contest) afterBreak(i int) {
	r := &c.records[i]
	if r.Outcome != history.OK {
		return
	}
	c.checked(i)
	g := r.Grant
	for _, w := range c.writes {
		c.checked(w)
		if write := &c.records[w]; write.Grant.Token == g.Token && write.Outcome == history.OK && write.Call > r.Return {
			c.violation([]int{w, i}, "a write guarded by the %s %q was accepted after the break", g.Recipe, g.Name)
		}
	}
	for _, h := range c.holds {
		if hold := &c.records[h]; hold.Grant.Token == g.Token && hold.Succeeded && hold.Return-r.Return >= hold.TTL {
			c.violation([]int{h, i}, "the %s %q was still held %v after its break, with a TTL of %v", g.Recipe, g.Name, hold.Return-r.Return, hold.TTL)
		}
	}
}
