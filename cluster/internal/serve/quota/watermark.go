package quota

import "sync"

// Allowance returns the allowance for a limit: half of what keys may add once the space for jobs is full.
func Allowance(limit int64) int64 { return limit / 200 * (100 - jobPercent[Full]) }

// Watermark limits the results that are stored while the space for jobs is full, under a size quota or on a disk.
// They have an allowance, whatever else is written. After that, they may only use the space that their jobs have
// freed, so a backlog drains if its results are smaller than its jobs. It is safe for concurrent use.
type Watermark struct {
	mu sync.Mutex
	// mark is the largest size that was measured before the allowance was used up, or first after that.
	mark, measured int64
	// before and since are the bytes of the results before and since the last measurement.
	before, since int64
}

// Reached adds a result, if there is one, and reports whether it must be the last. measured is the present size.
// Until the first result, the allowance does not apply: otherwise each new leader would release the queues that wait.
func (w *Watermark) Reached(result, measured, allowance int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if measured != w.measured {
		if w.before <= allowance {
			w.mark = max(w.mark, measured)
		}
		w.measured, w.before, w.since = measured, w.before+w.since, 0
	}
	w.since += result
	results := w.before + w.since
	return (results == 0 || results > allowance) && measured+w.since >= w.mark
}

// Clear is called when there is space again.
func (w *Watermark) Clear() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mark, w.measured, w.before, w.since = 0, 0, 0, 0
}
