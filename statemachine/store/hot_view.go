package store

import (
	"errors"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// hotViewRecords is how many records a hot view may read, because the next batch waits for it.
const hotViewRecords = 256

// ErrNotHot is the error of a hot view that has needed a cold record, or too many records.
var ErrNotHot = errors.New("store: the read needs more than a few hot records")

// HotView opens a view of the last commit that reads only memory, which takes a tenth of the time of Pebble.
// It returns nil while a batch has changed hot records. Close it quickly: the next change waits until then.
func (d *DB) HotView() *View {
	if !d.hotMu.TryRLock() {
		return nil
	}
	return &View{db: d, hot: true}
}

// lockHot waits until all hot views are closed, and prevents new ones.
func (d *DB) lockHot() {
	if !d.hotLocked {
		d.hotMu.Lock()
		d.hotLocked = true
	}
}

func (d *DB) unlockHot() {
	if d.hotLocked {
		d.hotLocked = false
		d.hotMu.Unlock()
	}
}

// mayReadHot counts a record, and reports whether a hot view can read it.
func (v *View) mayReadHot(key []byte) bool {
	if v.hotReads++; v.hotReads > hotViewRecords || keys.Where(keys.TableOf(key)) != keys.Hot {
		v.err = ErrNotHot
	}
	return v.err == nil
}

func (v *View) getHot(key []byte) []byte {
	if v.mayReadHot(key) {
		if record, found := v.db.hot.Get(view(key)); found {
			return record.value
		}
	}
	return nil
}

func (v *View) scanHot(from, to []byte, visit func(key, value []byte) bool) {
	if v.mayReadHot(from) {
		v.db.hot.Ascend(view(from), func(key string, record *hotRecord) bool {
			return (to == nil || key < view(to)) && v.mayReadHot(bytesOf(key)) && visit(bytesOf(key), record.value)
		})
	}
}
