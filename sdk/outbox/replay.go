package outbox

import (
	"context"
	"fmt"
	"time"
)

// maxPruned limits the rows of one deletion. It exceeds maxRows, so pruning keeps up with relaying.
const maxPruned = 1000

// WithKeep makes the relay keep the rows that it has enqueued for a time, in the table conclave_outbox_relayed,
// so that Replay can enqueue them again. All relays of a database need it.
func WithKeep(period time.Duration) Option { return func(o *Outbox) { o.table.keep = period } }

// Replay adds the kept rows that were relayed since a time to the outbox again, in one transaction and in their order.
// Their jobs have the same Key as before, but no deduplication ID.
// complete is false if no earlier row is kept, so that some may be missing.
func (o *Outbox) Replay(ctx context.Context, since time.Time) (rows int64, complete bool, err error) {
	if err := o.table.checkDialect(); err != nil {
		return 0, false, err
	}
	at := since.UTC().Format(o.table.pick("'2006-01-02 15:04:05.000000+00'", "'2006-01-02 15:04:05.000000'"))
	// Jobs that followed one another with one deduplication ID now overlap, and none of them may be dropped.
	options := o.table.pick("(options::jsonb - 'dedupId' - 'dedup_id')::text", "JSON_REMOVE(options, '$.dedupId', '$.dedup_id')")
	err = o.table.connected(ctx, time.Hour, func(ctx context.Context, c connection) error {
		err := c.conn.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM conclave_outbox_relayed WHERE relayed_at < "+at+")").Scan(&complete)
		if err == nil {
			rows, err = c.exec(ctx, "INSERT INTO conclave_outbox (id, queue, body, options) SELECT id, queue, body, "+options+
				" FROM conclave_outbox_relayed WHERE relayed_at >= "+at+" ORDER BY relayed_at, seq")
		}
		return err
	})
	if err != nil {
		return 0, false, fmt.Errorf("outbox: replaying rows, which needs a relay that keeps them: %w", err)
	}
	return rows, complete, nil
}

// keepRows copies rows that have been enqueued. A replayed row replaces its earlier copy, and can be in a batch twice.
func (c connection) keepRows(ctx context.Context, ids []rowID) error {
	if c.keep <= 0 {
		return nil
	}
	where, args := c.where(ids)
	_, err := c.exec(ctx, "INSERT INTO conclave_outbox_relayed (id, seq, queue, body, options, relayed_at) "+c.pick(
		"SELECT DISTINCT ON (id) id, seq, queue, body, options, now() FROM conclave_outbox"+where+
			" ORDER BY id ON CONFLICT (id) DO UPDATE SET seq = excluded.seq, relayed_at = excluded.relayed_at",
		"SELECT id, seq, queue, body, options, utc_timestamp(6) FROM "+byPrimaryKey+where+
			" ON DUPLICATE KEY UPDATE seq = conclave_outbox.seq, relayed_at = utc_timestamp(6)"), args...)
	return err
}

// prune deletes some kept rows that have expired, and reports whether more may be left.
func (c connection) prune(ctx context.Context) (more bool, err error) {
	if c.keep <= 0 {
		return false, nil
	}
	deleted, err := c.exec(ctx, "DELETE FROM conclave_outbox_relayed WHERE "+fmt.Sprintf(c.pick(
		"id = ANY (ARRAY(SELECT id FROM conclave_outbox_relayed WHERE relayed_at < now() - interval '%d milliseconds' ORDER BY relayed_at LIMIT %d))",
		"relayed_at < utc_timestamp(6) - INTERVAL %d000 MICROSECOND ORDER BY relayed_at, seq LIMIT %d"), c.keep.Milliseconds(), maxPruned))
	if err != nil {
		return false, fmt.Errorf("pruning the table conclave_outbox_relayed: %w", err)
	}
	return deleted == maxPruned, nil
}
