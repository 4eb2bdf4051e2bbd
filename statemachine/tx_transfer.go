package statemachine

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Export returns a page of keys.
func (t *tx) Export(q *queryv1.ExportKeys) (*queryv1.ExportKeysResult, *logv1.Refusal) {
	return t.kv.Export(q, t.revision)
}

// Restart moves the namespace to a revision and removes all history.
func (t *tx) Restart(rev core.Revision) {
	t.dropTimes(t.revision)
	t.AdvanceTo(rev)
	t.kv.Restart(int64(rev))
	t.restarted = true
}

// Skip moves the namespace to a revision and keeps the history.
func (t *tx) Skip(rev core.Revision) {
	t.kv.Skip(t.revision, int64(rev))
	t.AdvanceTo(rev)
	t.restarted = true
}

// SwapKeys replaces the keys of a range by the given ones.
func (t *tx) SwapKeys(key, rangeEnd []byte, with []*logv1.KeyValue) int64 {
	return t.kv.Swap(key, rangeEnd, with)
}

// AdvanceTo takes a revision for the rest of the command.
func (t *tx) AdvanceTo(rev core.Revision) {
	t.stamp()
	t.revision, t.taken, t.number = int64(rev), true, 0
}

// PlaceKey writes a version of a key unchanged.
func (t *tx) PlaceKey(kv *logv1.KeyValue) {
	t.emitKV(t.kv.Place(t.number, kv, t.ns.watched))
}
