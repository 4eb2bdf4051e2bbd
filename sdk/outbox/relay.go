package outbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
)

// A relay enqueues a batch of rows and lists them in a key, in one transaction of Conclave. That transaction
// requires that the key has not changed since the relay read it, deleted the rows that it listed, and only
// then selected the batch. So a row is listed until it is gone, and nobody can enqueue it again meanwhile.
// The worker of conclave.django, in clients/python, follows the same protocol.

const (
	// checkEvery is how often the relay checks that its connection still leads to a suitable primary.
	checkEvery = 2 * time.Second
	// maxPause limits the pause after repeated failures, and is how long a queue that rejects jobs is skipped.
	maxPause = 5 * time.Second
	// roundTimeout abandons a connection that does not respond.
	roundTimeout = 30 * time.Second

	// A batch ends after maxRows rows, or with the row that reaches batchBytes.
	maxRows    = 100
	batchBytes = 1 << 20
	// maxSkipped limits the queues that are skipped at one time.
	maxSkipped = 100
)

// relay is the state of one call of Relay or Drain.
type relay struct {
	table  table
	client *conclave.Client
	key    string
	log    *slog.Logger

	// last is the key as last seen. It is nil if the key must be read.
	last *progress
	// limit is the size of the next batch. It shrinks to find a row that Conclave rejects, or to fit below a limit.
	limit int
	// skipped has the queues that reject jobs.
	skipped map[string]skip
	// checked is when the connection's settings were last correct.
	checked time.Time
	// pruning is set while kept rows may have expired.
	pruning bool
	// marksChecked is when it last looked for expired marks of replayed rows.
	marksChecked time.Time
	// absorbed has the rows that were duplicates, until they are kept with the key of the job that they met.
	absorbed []row
	// moved counts the enqueued rows.
	moved int
}

// skip is a queue's rejection, and when to try it again.
type skip struct {
	why   error
	until time.Time
}

// progress is a version of the relay's key.
type progress struct {
	revision conclave.Revision
	enqueued []rowID
	deleted  bool
}

// outcome is the result of a round without an error.
type outcome int

const (
	idle      outcome = iota // no row was waiting
	caughtUp                 // all waiting rows were enqueued
	more                     // further rows may be waiting
	overtaken                // another relay was faster
)

// round tries to enqueue one batch. It returns its connection to the pool first, which may be the application's.
func (r *relay) round(ctx context.Context) (outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if err := r.readKey(ctx); err != nil {
		return 0, err
	}
	if time.Since(r.marksChecked) > marksCheck {
		r.marksChecked = time.Now()
		if err := r.pruneMarks(ctx); err != nil {
			r.log.Warn("outbox: cannot delete the marks of an old replay", "error", err)
		}
	}
	var rows []row
	var result outcome
	err := r.table.connected(ctx, roundTimeout, func(ctx context.Context, c connection) (err error) {
		if time.Since(r.checked) > checkEvery {
			if err := c.checkSettings(ctx); err != nil {
				return err
			}
			r.checked, r.pruning = time.Now(), true
		}
		if r.pruning {
			if r.pruning, err = c.prune(ctx); err != nil {
				return err
			}
		}
		if err = r.deleteEnqueued(ctx, c); err == nil {
			rows, result, err = r.nextBatch(ctx, c)
		}
		return err
	})
	if err == nil && len(rows) > 0 {
		result, err = r.enqueue(ctx, rows, result)
	}
	if err == nil && len(r.absorbed) > 0 { // only this relay knows, so it does not wait for the next round
		err = r.table.connected(ctx, roundTimeout, r.deleteEnqueued)
	}
	if invalid, ok := errors.AsType[*invalidRow](err); ok {
		return more, r.reject(ctx, invalid.id, invalid.error)
	}
	return result, err
}

// invalidRow is why a row can never be enqueued.
type invalidRow struct {
	error
	id rowID
}

// nextBatch returns the rows to enqueue, and the round's outcome if that succeeds.
func (r *relay) nextBatch(ctx context.Context, c connection) (rows []row, result outcome, err error) {
	found, err := c.list(ctx, r.limit, slices.Sorted(maps.Keys(r.skipped)))
	if err != nil {
		return nil, 0, fmt.Errorf("listing rows: %w", err)
	}
	var ids []rowID
	var size, largest int64
	for _, l := range found {
		switch {
		case slices.Contains(r.last.enqueued, l.rowID):
			return nil, 0, fmt.Errorf("row %d is still visible after its deletion; connect to the primary, and check the permission to delete", l.seq)
		case !idLine.MatchString(l.line()):
			return nil, 0, fmt.Errorf("the id of row %d is not a UUID; correct the type of that column", l.seq)
		case l.size > maxRow:
			return nil, 0, &invalidRow{fmt.Errorf("the row has %d bytes, and a body is limited to %d", l.size, maxBody), l.rowID}
		case size < batchBytes:
			rows, ids, size, largest = append(rows, l.row), append(ids, l.rowID), size+l.size, max(largest, l.size)
		}
	}
	if largest > inlineBytes {
		if rows, err = c.read(ctx, ids); err != nil {
			return nil, 0, fmt.Errorf("reading rows: %w", err)
		}
	}
	switch {
	case len(found) == 0:
		return nil, idle, nil
	case len(rows) == 0:
		return nil, overtaken, nil
	case len(found) == r.limit || len(rows) < len(found):
		return rows, more, nil
	}
	return rows, caughtUp, nil
}

// readKey reads the relay's key unless it is known.
func (r *relay) readKey(ctx context.Context) error {
	if r.last != nil {
		return nil
	}
	kv, err := r.client.Get(ctx, r.key)
	if err != nil && !errors.Is(err, conclave.ErrKeyNotFound) {
		return err
	}
	ids, err := parseIDs(kv.String())
	if err != nil {
		return fmt.Errorf("the key %q was not written by a relay; revert or delete it: %w", r.key, err)
	}
	r.last = &progress{revision: kv.Modified, enqueued: ids}
	return nil
}

// deleteEnqueued deletes the rows that the key lists.
func (r *relay) deleteEnqueued(ctx context.Context, c connection) error {
	for ; len(r.absorbed) > 0; r.absorbed = r.absorbed[1:] {
		if err := c.keepAbsorbed(ctx, r.absorbed[0]); err != nil {
			return fmt.Errorf("keeping a row that was a duplicate: %w", err)
		}
	}
	if len(r.last.enqueued) > 0 && !r.last.deleted {
		if err := c.delete(ctx, r.last.enqueued); err != nil {
			return fmt.Errorf("deleting enqueued rows: %w", err)
		}
		r.last.deleted = true
	}
	return nil
}

// enqueue commits a batch, and then returns success.
func (r *relay) enqueue(ctx context.Context, rows []row, success outcome) (outcome, error) {
	txn, replays := r.client.Txn().If(conclave.ModRevision(r.key).Equal(r.last.revision)), false
	var ids []rowID
	var options []*conclavev1.EnqueueRequest
	for i, row := range rows {
		job, err := row.job()
		if err != nil {
			return 0, &invalidRow{err, row.rowID}
		}
		if i >= maxReplayed && (replays || job.GetDedupByKey()) {
			rows, success = rows[:i], more
			break
		}
		op := row.op(job)
		if job.GetDedupByKey() {
			op, replays = r.once(row.queue, job.GetHeaders()[jobmeta.KeyHeader], op), true
		}
		ids, options = append(ids, row.rowID), append(options, job)
		txn.Then(op)
	}
	if replays {
		txn.Then(r.stampMarks())
	}
	result, err := txn.Then(conclave.OpPut(r.key, formatIDs(ids))).Commit(ctx)
	switch {
	case err != nil:
		return more, r.failed(ctx, rows, err)
	case !result.Succeeded:
		r.last = nil
		return overtaken, nil
	}
	r.last, r.limit = &progress{revision: result.Revision, enqueued: ids}, min(2*r.limit, maxRows)
	r.moved += len(rows)
	for i, row := range rows {
		met := result.Results[i]
		if !met.Duplicate {
			continue
		}
		r.log.Info("outbox: a row added no job, because another job has its deduplication ID", "seq", row.seq, "queue", row.queue, "job", met.Job, "state", met.State)
		if met.Key != "" && r.table.keep > 0 {
			options[i].Headers[jobmeta.KeyHeader] = met.Key
			text, err := protojson.Marshal(options[i])
			if err != nil {
				return 0, err
			}
			row.options = string(text)
			r.absorbed = append(r.absorbed, row)
		}
	}
	return success, nil
}

// failed handles the error of a batch. It returns nil if one row may have caused it, and the next batch
// will differ.
func (r *relay) failed(ctx context.Context, rows []row, err error) error {
	e, ok := errors.AsType[*conclave.Error](err)
	// TOO_MANY is a limit that a later attempt may pass.
	permanent := errors.Is(err, conclave.ErrInvalid) || errors.Is(err, conclave.ErrTooLarge) && ok && e.Reason != "TOO_MANY"
	ofQueue := errors.Is(err, conclave.ErrQueueFull) || errors.Is(err, conclave.ErrPermissionDenied) ||
		errors.Is(err, conclave.ErrNotUpgraded) || errors.Is(err, conclave.ErrTooLarge)
	full := ok && (errors.Is(err, conclave.ErrQuotaExceeded) || errors.Is(err, conclave.ErrNoSpace))
	switch {
	case !permanent && !ofQueue && !full:
		return err
	case len(rows) > 1:
		r.limit = len(rows) / 2
		return nil
	case full:
		return r.nameMarks(ctx, e)
	case permanent:
		return &invalidRow{err, rows[0].rowID}
	case len(r.skipped) >= maxSkipped:
		return err
	}
	r.log.Warn("outbox: a queue rejects jobs; its rows wait", "queue", rows[0].queue, "for", maxPause, "error", err)
	r.skipped[rows[0].queue] = skip{err, time.Now().Add(maxPause)}
	return nil
}

func (r *relay) reject(ctx context.Context, id rowID, why error) error {
	r.log.Error("outbox: a row is not a valid job; correct it and set its error to NULL, or delete it", "seq", id.seq, "error", why)
	err := r.table.connected(ctx, roundTimeout, func(ctx context.Context, c connection) error { return c.reject(ctx, id, why) })
	if err != nil {
		return fmt.Errorf("recording the error of row %d: %w", id.seq, err)
	}
	return nil
}
