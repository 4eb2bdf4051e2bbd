package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// rangeCopy is a pending CopyRange. Pebble does not change until the batch is committed, so the
// source is Pebble's content together with the batch's changes at the time of the call.
type rangeCopy struct {
	source, target keyRange
	convert        func(index int, key, value []byte) (_, _ []byte)
	// only restricts the source to these keys, unless it is nil.
	only [][]byte
	// pending has the changes of the source, in key order, and deleted the ranges of the batch.
	pending []coldRecord
	deleted []keyRange
	// written has the changes of the target's table, and since is their number at the time of the call.
	written *coldChanges
	since   int
	// expanded is set while the records are in written instead.
	expanded bool
}

// CopyRange writes one record for each record in [from, to), as it is now. The memory that this takes
// does not depend on their number, unless the batch later reads the target or deletes a range in it.
// But the commit then writes a file and waits for the disk, so it only pays for large ranges.
//
// Source and target are each within one cold table, and the target's table is not cached. convert
// is called later, possibly more than once per record, with the index of the record in the source.
// It must return ascending keys in [targetFrom, targetTo). Its results need only be valid until
// its next call.
func (b *Batch) CopyRange(from, to, targetFrom, targetTo []byte, convert func(index int, key, value []byte) (_, _ []byte)) {
	b.addCopy(&rangeCopy{
		source: keyRange{string(from), string(to)}, target: keyRange{string(targetFrom), string(targetTo)}, convert: convert,
	})
}

// CopyRecords is CopyRange for the records with the given keys, which must ascend. It keeps the slice.
func (b *Batch) CopyRecords(only [][]byte, targetFrom, targetTo []byte, convert func(index int, key, value []byte) (_, _ []byte)) {
	b.addCopy(&rangeCopy{
		source: keyRange{string(only[0]), string(only[len(only)-1]) + "\x00"}, only: only,
		target: keyRange{string(targetFrom), string(targetTo)}, convert: convert,
	})
}

func (b *Batch) addCopy(c *rangeCopy) {
	if keptInRecent(c.target.from) {
		panic(fmt.Sprintf("store: the target %x of a copy is cached", c.target.from))
	}
	c.written, c.deleted = b.changesOf(keys.TableOf(bytesOf(c.target.from))), slices.Clone(b.ranges)
	b.expand(c.source)
	b.expand(c.target) // so that the targets of pending copies are disjoint
	source := b.changesOf(keys.TableOf(bytesOf(c.source.from)))
	for _, key := range source.keysIn(c.source) {
		value, _ := source.get(key)
		c.pending = append(c.pending, coldRecord{key: key, value: value})
	}
	c.since = len(c.written.writes)
	b.copies = append(b.copies, c)
	b.pushUndo(undo{kind: undoCopy})
}

// expand moves the records of the copies that overlap a range into the batch's changes, where reads find them.
func (b *Batch) expand(r keyRange) {
	for _, c := range b.copies {
		if c.expanded || r.to <= c.target.from || c.target.to <= r.from {
			continue
		}
		c.expanded, b.expansions = true, append(b.expansions, c)
		b.pushUndo(undo{kind: undoExpand})
		b.fail(b.db.settle())
		b.fail(c.each(b.db.pebble, func(key, value []byte) error {
			b.setCold(keys.TableOf(key), string(key), clone(value))
			return nil
		}))
	}
}

// each visits the records of the copy in key order, except those that the batch changed afterwards.
func (c *rangeCopy) each(db *pebble.DB, visit func(key, value []byte) error) (err error) {
	iter, err := db.NewIter(&pebble.IterOptions{LowerBound: []byte(c.source.from), UpperBound: []byte(c.source.to)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, iter.Close()) }()

	index, changed, only := 0, len(c.written.writes) > c.since, c.only
	// skips reports whether a key of the source is left out. The keys must ascend.
	skips := func(key []byte) bool {
		for len(only) > 0 && bytes.Compare(only[0], key) < 0 {
			only = only[1:]
		}
		return c.only != nil && (len(only) == 0 || !bytes.Equal(only[0], key))
	}
	emit := func(key, value []byte) error {
		key, value = c.convert(index, key, value)
		index++
		if changed && c.written.changedSince(view(key), c.since) {
			return nil
		}
		return visit(key, value)
	}
	pending := c.pending
	for valid := iter.First(); err == nil && (valid || len(pending) > 0); {
		if len(pending) > 0 && (!valid || pending[0].key <= view(iter.Key())) {
			if valid && bytes.Equal(bytesOf(pending[0].key), iter.Key()) {
				valid = iter.Next()
			}
			if pending[0].value != nil && !skips(bytesOf(pending[0].key)) {
				err = emit(bytesOf(pending[0].key), pending[0].value)
			}
			pending = pending[1:]
			continue
		}
		if skips(iter.Key()) {
			valid = len(only) > 0 && iter.SeekGE(only[0])
			continue
		}
		if !inAny(c.deleted, view(iter.Key())) {
			var value []byte
			if value, err = valueAt(iter); err == nil {
				err = emit(iter.Key(), value)
			}
		}
		valid = iter.Next()
	}
	return err
}

// pendingCopies returns the copies that are not expanded, in key order.
func (b *Batch) pendingCopies() []*rangeCopy {
	if len(b.copies) == 0 {
		return nil
	}
	copies := slices.DeleteFunc(slices.Clone(b.copies), func(c *rangeCopy) bool { return c.expanded })
	slices.SortFunc(copies, func(a, b *rangeCopy) int { return compareRanges(a.target, b.target) })
	return copies
}
