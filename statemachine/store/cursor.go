package store

import "github.com/cockroachdb/pebble/v2"

// cursor iterates over Pebble's records in a range. It seeks past the known gaps, and reports
// new ones when it is closed.
type cursor struct {
	db   *DB
	iter *pebble.Iterator
	at   uint64 // the commit that it reads
	to   []byte // nil if there is no upper bound

	// rest is the first key that the cursor has not passed, before a move.
	rest []byte
	// ahead is the next known gap in the range, if hasAhead is set.
	ahead    gap
	hasAhead bool
	// steps is the cost of all moves so far, and seeks the number of gaps skipped.
	steps, seeks int
	// seekFor is the number of coming moves that seek instead of stepping.
	seekFor int
	found   gapList
}

// newCursor returns a cursor over [from, to) of the state of a commit.
func (d *DB) newCursor(r pebble.Reader, at uint64, from, to []byte) (cursor, error) {
	if len(from) == 0 {
		from = []byte{0} // below all keys; with the race detector, Pebble panics on a seek to an empty one
	}
	iter, err := r.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	return cursor{db: d, iter: iter, at: at, to: to, rest: append(make([]byte, 0, len(from)+32), from...)}, err
}

// first moves to the first record, and reports whether there is one.
func (c *cursor) first() bool {
	c.lookAhead(view(c.rest))
	if c.atGap(view(c.rest)) {
		return c.arrive(pebble.IterAtLimit)
	}
	return c.arrive(c.iter.SeekGEWithLimit(c.rest, c.limit()))
}

// next moves to the next record, and reports whether there is one.
func (c *cursor) next() bool {
	c.rest = append(append(c.rest[:0], c.iter.Key()...), 0)
	if c.atGap(view(c.rest)) { // Next would first step over the replaced values of the key
		return c.arrive(pebble.IterAtLimit)
	}
	if c.seekFor > 0 {
		c.seekFor--
		return c.arrive(c.iter.SeekGEWithLimit(c.rest, c.limit()))
	}
	return c.arrive(c.iter.NextWithLimit(c.limit()))
}

// arrive completes a move: it skips gaps until the iterator has a record or is exhausted. If the
// move was expensive, what it passed is a new gap.
func (c *cursor) arrive(state pebble.IterValidityState) bool {
	for state == pebble.IterAtLimit {
		end := c.ahead.to
		if c.to != nil && end >= view(c.to) {
			break
		}
		if c.lookAhead(end); !c.atGap(end) {
			state = c.iter.SeekGEWithLimit(bytesOf(end), c.limit())
		}
		c.seeks++
	}
	end := c.to
	if state == pebble.IterValid {
		end = c.iter.Key()
		if c.atGap(view(end)) { // Pebble does not promise to stop at a limit
			c.lookAhead(view(end))
		}
	}
	before := c.steps
	c.steps = int(c.iter.Stats().InternalStats.PointCount) + c.seeks*seekSteps
	if steps := c.steps - before; steps >= gapSteps {
		if view(c.rest) < view(end) {
			c.found.add(gap{from: string(c.rest), to: string(end), steps: steps})
		}
		// The next keys may have as many replaced values, which a seek skips. If they do not,
		// the seeks cost less than this move did.
		c.seekFor = steps / (2 * seekSteps)
	}
	return state == pebble.IterValid
}

// lookAhead finds the first gap in the range that ends after a key.
func (c *cursor) lookAhead(key string) {
	c.ahead, c.hasAhead = c.db.gaps.next(key, c.at)
	c.hasAhead = c.hasAhead && (c.to == nil || c.ahead.from < view(c.to))
}

// atGap reports whether a key is at or after the start of the next gap.
func (c *cursor) atGap(key string) bool { return c.hasAhead && c.ahead.from <= key }

// limit returns the key at which the iterator stops for the next gap, nil if there is none.
func (c *cursor) limit() []byte {
	if !c.hasAhead {
		return nil
	}
	return bytesOf(c.ahead.from)
}

// close closes the cursor, and returns the error of a move that failed.
func (c *cursor) close() error {
	c.db.scanSteps.Add(int64(c.steps))
	if err := c.iter.Close(); err != nil {
		return err
	}
	if len(c.found) > 0 {
		c.db.gaps.report(c.found, c.at)
	}
	return nil
}
