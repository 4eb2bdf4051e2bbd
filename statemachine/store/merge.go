package store

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// asideRecords is the number of records from which a goroutine of its own inserts a commit into
// Pebble. Meanwhile, callers get their answers and send their next commands. For fewer records,
// waking a goroutine costs more than it saves.
const asideRecords = 256

// commitment is a commit on its way into Pebble.
type commitment struct {
	number  uint64
	batch   *pebble.Batch
	written [len(coldTables)]int64 // bytes, by table
	runs    []namespaceRun
	// done is closed when err is set and the commit is in Pebble.
	done chan struct{}
	err  error
}

// insertAside inserts a commit while the apply goroutine goes on. The one before must be settled.
func (d *DB) insertAside(c *commitment) {
	c.done = make(chan struct{})
	d.underway.Store(c)
	go func() {
		defer close(c.done)
		c.err = d.insert(c)
	}()
}

// settle waits until Pebble has all commits, and returns the error of the last one. It precedes
// each flush, and each read from Pebble that the last commit may affect.
func (d *DB) settle() error {
	c := d.underway.Load()
	if c == nil {
		return nil
	}
	<-c.done
	return c.err
}

// insert gives a commit to Pebble, and makes later views see it.
func (d *DB) insert(c *commitment) error {
	d.log.memory.add(c.batch.Len())
	d.log.namespaces.add(c.runs)
	d.log.splits.isolation.wrote(c.runs)
	if err := errors.Join(c.batch.Commit(pebble.NoSync), c.batch.Close()); err != nil {
		return err
	}
	for i, bytes := range c.written {
		d.unflushed[i].Add(bytes)
	}
	return d.publish(c.number)
}

// publish makes later views see a commit that Pebble has.
func (d *DB) publish(commit uint64) error {
	d.commits.Store(commit)
	if err := d.endMoment(); err != nil {
		return err
	}
	d.unsynced.Store(true)
	return d.updateWitness()
}
