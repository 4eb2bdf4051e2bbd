package balance

import (
	"math/bits"
	"math/rand/v2"
)

// weighted is a set of entries from which one is drawn by weight. Adding, removing and drawing take constant time.
// The zero value is empty.
type weighted struct {
	// classes has at index k the entries whose weight is at most 2^k, and more than half of that.
	classes [][]*entry
	// span is the sum of those upper limits.
	span int64
}

func classOf(e *entry) int { return bits.Len32(e.GetWeight() - 1) }

func (w *weighted) add(e *entry) {
	k := classOf(e)
	for len(w.classes) <= k {
		w.classes = append(w.classes, nil)
	}
	e.set, e.index = w, len(w.classes[k])
	w.classes[k] = append(w.classes[k], e)
	w.span += 1 << k
}

// remove gives the index of an entry to the last one of its class.
func (w *weighted) remove(e *entry) {
	k := classOf(e)
	class, last := w.classes[k], len(w.classes[k])-1
	class[e.index], class[last].index = class[last], e.index
	class[last], w.classes[k], e.set = nil, class[:last], nil
	w.span -= 1 << k
}

// draw returns nil if the set is empty. Each round succeeds with a probability above one half.
func (w *weighted) draw() *entry {
	for w.span > 0 {
		k, point := 0, rand.Int64N(w.span)
		for ; point >= int64(len(w.classes[k]))<<k; k++ {
			point -= int64(len(w.classes[k])) << k
		}
		if e := w.classes[k][point>>k]; point&(1<<k-1) < int64(e.GetWeight()) {
			return e
		}
	}
	return nil
}
