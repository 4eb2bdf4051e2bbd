package watch

import (
	"errors"

	"github.com/conclavehq/conclave/statemachine/feed"
)

func (c *cohort) addLocked(w *watch) {
	w.cohort, w.slot = c, len(c.members)
	c.members, c.ids = append(c.members, w), nil
}

// dropLocked removes a watch, and ends the cohort with the last one.
func (c *cohort) dropLocked(w *watch) {
	last := len(c.members) - 1
	c.members[w.slot] = c.members[last]
	c.members[w.slot].slot = w.slot
	c.members[last] = nil
	c.members, c.ids, w.cohort = c.members[:last], nil, nil
	if last == 0 {
		c.pipe.leads.Leave(c.start.kind, c)
		c.cancel(errDeserted)
	}
}

// idsLocked returns the members' IDs. The slice is never modified.
func (c *cohort) idsLocked() []uint64 {
	if c.ids == nil {
		c.ids = make([]uint64, len(c.members))
		for i, w := range c.members {
			c.ids[i] = w.id
		}
	}
	return c.ids
}

// join hands the watches over to the lead of their kind, if they may join it. They may get
// again what they know, which their caller drops.
func (c *cohort) join() bool {
	p := c.pipe
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(c.members) == 0 || p.leads[c.start.kind] == c {
		return false
	}
	c.seen = max(c.seen, c.watcher.Progress())
	lead := p.leads.Join(c.start.kind, c, func(c *cohort) int64 { return c.seen })
	if lead == c {
		return false
	}
	for _, w := range c.members {
		w.known = max(w.known, c.seen)
		lead.addLocked(w)
	}
	c.members, c.ids = nil, nil
	return true
}

// recipients returns the watches that get the changes up to a revision. Watches whose callers
// have too much unprocessed are left behind.
func (c *cohort) recipients(told int64) []uint64 {
	c.pipe.mu.Lock()
	defer c.pipe.mu.Unlock()
	for i := len(c.members) - 1; i >= 0; i-- {
		if w := c.members[i]; w.owed > maxOwed {
			w.known = max(w.known, c.seen)
			c.dropLocked(w)
		}
	}
	c.seen = max(c.seen, told)
	return c.idsLocked()
}

// charge adds to the unprocessed bytes of the recipients.
func (c *cohort) charge(ids []uint64, cost uint64) {
	c.pipe.mu.Lock()
	defer c.pipe.mu.Unlock()
	if len(c.ids) > 0 && &c.ids[0] == &ids[0] {
		for _, w := range c.members {
			w.owed += cost
		}
		return
	}
	for _, id := range ids { // some have left since
		if w := c.pipe.watches[id]; w != nil {
			w.owed += cost
		}
	}
}

// end ends the watches and returns their IDs. If changes were compacted that only some of
// them still needed, the others begin again by themselves.
func (c *cohort) end(err error) (ids []uint64) {
	p := c.pipe
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leads.Leave(c.start.kind, c)
	_, compacted := errors.AsType[*feed.CompactedError](err)
	alike := map[beginning]*cohort{}
	for _, w := range c.members {
		if compacted && w.known > c.seen {
			p.enterLocked(w, w.known+1, alike)
			continue
		}
		ids = append(ids, w.id)
		delete(p.watches, w.id)
		w.cohort = nil
		w.ended(err)
	}
	c.members, c.ids = nil, nil
	for _, c := range alike {
		p.work.Go(c.run)
	}
	return ids
}
