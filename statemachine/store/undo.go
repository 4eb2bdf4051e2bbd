package store

// undoKind is the kind of change that an undo reverts.
type undoKind uint8

const (
	undoHot    undoKind = iota // of a hot record, the first of the batch
	undoMemory                 // of a record in memory that dirty does not gain
	undoCold                   // of a cold record: an addition to the changes of its table
	undoRange                  // an addition to ranges
	undoCopy                   // an addition to copies
	undoExpand                 // an addition to expansions
)

// undo is the state before one change.
type undo struct {
	record *hotRecord
	old    []byte
	kind   undoKind
	table  uint8 // an index of coldTables
}

// Mark returns a mark for Rollback.
func (b *Batch) Mark() int { return len(b.undo) }

// Rollback reverts all changes since the mark.
func (b *Batch) Rollback(mark int) {
	for i := len(b.undo) - 1; i >= mark; i-- {
		b.revert(b.undo[i])
	}
	clear(b.undo[mark:])
	b.undo = b.undo[:mark]
	b.changes++
}

func (b *Batch) pushUndo(u undo) {
	b.undo = append(b.undo, u)
	b.changes++
}

// revert reverts one change, the last that is not reverted.
func (b *Batch) revert(u undo) {
	switch u.kind {
	case undoRange:
		b.ranges = b.ranges[:len(b.ranges)-1]
	case undoCopy:
		b.copies = b.copies[:len(b.copies)-1]
	case undoExpand:
		last := len(b.expansions) - 1
		b.expansions[last].expanded, b.expansions = false, b.expansions[:last]
	case undoCold:
		b.cold[u.table].removeLast()
	case undoHot, undoMemory:
		b.replaceHot(u.record, u.old)
		if u.kind == undoHot {
			b.dirty = b.dirty[:len(b.dirty)-1]
			delete(b.changed, u.record.key)
		}
	}
}
