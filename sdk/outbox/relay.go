package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// A relay enqueues a batch of rows and lists them in a key, in one transaction of Conclave. That transaction
// requires that the key has not changed since the relay read it, deleted the rows that it listed, and only
// then selected the batch. So a row is listed until it is gone, and nobody can enqueue it again meanwhile.

const (
	// pollInterval is the pause after a round that has found no more work.
	pollInterval = 100 * time.Millisecond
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

// Relay enqueues the committed rows in the client's namespace, and deletes them. Any number of relays can
// run at once, and may stop or pause at any point. All relays of a database need the same name, and
// permission to read and write the keys with the prefix "outbox/NAME/".
//
// Relay fails if it cannot start, for example with ErrOrigin or without the tables. After that, it logs and
// retries failures until the client is closed or its namespace is deleted. It returns nil when ctx ends.
func (o *Outbox) Relay(ctx context.Context, client *conclave.Client, name string) error {
	switch {
	case o.table.db == nil || client == nil:
		return errors.New("outbox: a relay needs a database and a client")
	case name == "" || strings.Contains(name, "/"):
		return fmt.Errorf("outbox: the relay's name must be a word such as \"billing\", not %q", name)
	}
	if err := o.table.checkDialect(); err != nil {
		return err
	}
	starting, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	key, err := o.table.bind(starting, client, name)
	if err == nil {
		log := cmp.Or(o.log, slog.Default()).With("relay", name)
		r := relay{table: o.table, client: client, key: key, log: log, limit: maxRows, skipped: make(map[string]time.Time)}
		err = r.run(ctx)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// relay is the state of one call of Relay.
type relay struct {
	table  table
	client *conclave.Client
	key    string
	log    *slog.Logger

	// last is the key as last seen. It is nil if the key must be read.
	last *progress
	// limit is the size of the next batch. It shrinks to find a row that Conclave rejects.
	limit int
	// skipped has the queues that reject jobs, and when to try them again.
	skipped map[string]time.Time
}

// progress is a version of the relay's key.
type progress struct {
	revision conclave.Revision
	enqueued []rowID
	deleted  bool
}

func (r *relay) run(ctx context.Context) error {
	for backoff := pollInterval; ; {
		more, err := r.round(ctx)
		wait := pollInterval
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, conclave.ErrClosed), errors.Is(err, conclave.ErrNamespaceNotFound):
			return fmt.Errorf("outbox: %w", err)
		case err != nil:
			r.log.Warn("outbox: the relay has failed, and will retry", "in", backoff, "error", err)
			r.last, wait, backoff = nil, backoff, min(2*backoff, maxPause)
		default:
			if backoff = pollInterval; more {
				continue
			}
		}
		if !pause.For(ctx, wait) {
			return nil
		}
	}
}

// round tries to enqueue one batch, and reports whether the next round should follow at once.
func (r *relay) round(ctx context.Context) (more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if err := r.deleteEnqueued(ctx); err != nil {
		return false, err
	}
	maps.DeleteFunc(r.skipped, func(_ string, until time.Time) bool { return time.Now().After(until) })
	headers, err := r.table.list(ctx, r.limit, slices.Sorted(maps.Keys(r.skipped)))
	if err != nil {
		return false, fmt.Errorf("listing rows: %w", err)
	}
	var ids []rowID
	var size int64
	for _, h := range headers {
		switch {
		case slices.Contains(r.last.enqueued, h.rowID):
			return false, fmt.Errorf("row %d is still visible after its deletion; connect to the primary, and check the permission to delete", h.seq)
		case h.size > maxRow:
			return true, r.reject(ctx, h.rowID, fmt.Errorf("the row has %d bytes, and a body is limited to %d", h.size, maxBody))
		case !idLine.MatchString(h.line()):
			return false, fmt.Errorf("the id of row %d is not a UUID; correct the type of that column", h.seq)
		case size < batchBytes:
			ids, size = append(ids, h.rowID), size+h.size
		}
	}
	if len(ids) == 0 {
		return false, nil
	}
	rows, err := r.table.read(ctx, ids)
	if err != nil {
		return false, fmt.Errorf("reading rows: %w", err)
	}
	return r.enqueue(ctx, rows)
}

// deleteEnqueued deletes the rows that the key lists.
func (r *relay) deleteEnqueued(ctx context.Context) error {
	if r.last == nil {
		kv, err := r.client.Get(ctx, r.key)
		if err != nil && !errors.Is(err, conclave.ErrKeyNotFound) {
			return err
		}
		ids, err := parseIDs(kv.String())
		if err != nil {
			return fmt.Errorf("the key %q was not written by a relay; revert or delete it: %w", r.key, err)
		}
		r.last = &progress{revision: kv.Modified, enqueued: ids}
	}
	if len(r.last.enqueued) > 0 && !r.last.deleted {
		if err := r.table.delete(ctx, r.last.enqueued); err != nil {
			return fmt.Errorf("deleting enqueued rows: %w", err)
		}
		r.last.deleted = true
	}
	return nil
}

func (r *relay) enqueue(ctx context.Context, rows []row) (more bool, err error) {
	if len(rows) == 0 {
		return false, nil // another relay has taken them
	}
	txn, ids := r.client.Txn().If(conclave.ModRevision(r.key).Equal(r.last.revision)), make([]rowID, len(rows))
	for i, row := range rows {
		op, err := row.op()
		if err != nil {
			return true, r.reject(ctx, row.rowID, err)
		}
		ids[i] = row.rowID
		txn.Then(op)
	}
	result, err := txn.Then(conclave.OpPut(r.key, formatIDs(ids))).Commit(ctx)
	switch {
	case err != nil:
		return true, r.failed(ctx, rows, err)
	case !result.Succeeded: // another relay is at work, and the pause leaves the work to it
		r.last = nil
		return false, nil
	}
	r.last, r.limit = &progress{revision: result.Revision, enqueued: ids}, min(2*r.limit, maxRows)
	return true, nil
}

// failed handles the error of a batch. It returns nil if one row may have caused it, and the next batch
// will differ.
func (r *relay) failed(ctx context.Context, rows []row, err error) error {
	e, ok := errors.AsType[*conclave.Error](err)
	// TOO_MANY is a limit that a later attempt may pass.
	permanent := errors.Is(err, conclave.ErrInvalid) || errors.Is(err, conclave.ErrTooLarge) && ok && e.Reason != "TOO_MANY"
	ofQueue := errors.Is(err, conclave.ErrQueueFull) || errors.Is(err, conclave.ErrPermissionDenied) ||
		errors.Is(err, conclave.ErrNotUpgraded) || errors.Is(err, conclave.ErrTooLarge)
	switch {
	case !permanent && !ofQueue:
		return err
	case len(rows) > 1:
		r.limit = len(rows) / 2
		return nil
	case permanent:
		return r.reject(ctx, rows[0].rowID, err)
	case len(r.skipped) >= maxSkipped:
		return err
	}
	r.log.Warn("outbox: a queue rejects jobs; its rows wait", "queue", rows[0].queue, "for", maxPause, "error", err)
	r.skipped[rows[0].queue] = time.Now().Add(maxPause)
	return nil
}

func (r *relay) reject(ctx context.Context, id rowID, why error) error {
	r.log.Error("outbox: a row is not a valid job; correct it and set its error to NULL, or delete it", "seq", id.seq, "error", why)
	if err := r.table.reject(ctx, id, why); err != nil {
		return fmt.Errorf("recording the error of row %d: %w", id.seq, err)
	}
	return nil
}
