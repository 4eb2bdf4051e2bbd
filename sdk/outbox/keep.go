package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// DefaultKeep is how long a relay keeps the rows that it has enqueued.
const DefaultKeep = 72 * time.Hour

// maxPruned limits the rows of one deletion. It exceeds maxRows, so pruning keeps up with relaying.
const maxPruned = 1000

// WithKeep sets how long the relay keeps the rows that it has enqueued, in the table conclave_outbox_relayed, so
// that Replay can enqueue them again. With 0, it needs no such table, and a restore loses jobs. Default: DefaultKeep.
func WithKeep(period time.Duration) Option { return func(o *Outbox) { o.table.keep = period } }

const insertKept = "INSERT INTO conclave_outbox_relayed (id, seq, queue, body, options, relayed_at) "

// keepRows copies rows that have been enqueued. A replayed row renews its earlier copy, and can be in a batch twice.
func (c connection) keepRows(ctx context.Context, ids []rowID) error {
	if c.keep <= 0 {
		return c.recordGap(ctx)
	}
	where, args := c.where(ids)
	_, err := c.exec(ctx, insertKept+c.pick(
		"SELECT DISTINCT ON (id) id, seq, queue, body, options, now() FROM conclave_outbox"+where+
			" ORDER BY id ON CONFLICT (id) DO UPDATE SET seq = excluded.seq, relayed_at = excluded.relayed_at",
		"SELECT id, seq, queue, body, options, utc_timestamp(6) FROM "+byPrimaryKey+where+
			" ON DUPLICATE KEY UPDATE seq = conclave_outbox.seq, relayed_at = utc_timestamp(6)"), args...)
	return err
}

// keepAbsorbed keeps a row whose options have the key of the job that absorbed it. Another relay may keep
// and delete that row at any time, so this does not read it.
func (c connection) keepAbsorbed(ctx context.Context, r row) error {
	_, err := c.exec(ctx, insertKept+c.pick(
		"VALUES ($1::text::uuid, $2, $3, $4, $5, now()) ON CONFLICT (id) DO UPDATE SET options = excluded.options",
		"VALUES (?, ?, ?, ?, ?, utc_timestamp(6)) ON DUPLICATE KEY UPDATE options = VALUES(options)"),
		r.uuid, r.seq, r.queue, append([]byte{}, r.body...), r.options) // nil would be NULL
	return err
}

// prune deletes some kept rows that have expired, and reports whether more may be left.
func (c connection) prune(ctx context.Context) (more bool, err error) {
	if c.keep <= 0 {
		return false, nil
	}
	expired := fmt.Sprintf(c.pick("relayed_at < now() - interval '%d milliseconds'", "relayed_at < utc_timestamp(6) - INTERVAL %d000 MICROSECOND"), c.keep.Milliseconds())
	deleted, err := c.exec(ctx, "DELETE FROM conclave_outbox_relayed WHERE "+fmt.Sprintf(c.pick(
		"id = ANY (ARRAY(SELECT id FROM conclave_outbox_relayed WHERE %s ORDER BY relayed_at LIMIT %d))",
		"%s ORDER BY relayed_at, seq LIMIT %d"), expired, maxPruned))
	if err == nil && deleted > 0 {
		err = c.raiseKeptSince(ctx, fmt.Sprint(c.nowMS(), " - ", c.keep.Milliseconds()))
	}
	if err != nil {
		return false, fmt.Errorf("pruning the table conclave_outbox_relayed: %w", err)
	}
	return deleted == maxPruned, nil
}

// Row 3 of conclave_outbox_relay has, in its column relay_key, the time since which all relayed rows are kept.
// It is in Unix milliseconds, by the database's clock.

// unixMS converts the SQL for a time, which in MySQL is in UTC.
func (t table) unixMS(at string) string {
	return fmt.Sprintf(t.pick("ceil(extract(epoch FROM %s) * 1000)::bigint", "(timestampdiff(MICROSECOND, '1970-01-01', %s) + 999) DIV 1000"), at)
}

func (t table) now() string   { return t.pick("now()", "utc_timestamp(6)") }
func (t table) nowMS() string { return t.unixMS(t.now()) }

// recordGap records that a row that was relayed just now is not kept.
func (c connection) recordGap(ctx context.Context) error { return c.raiseKeptSince(ctx, c.nowMS()) }

func (c connection) raiseKeptSince(ctx context.Context, ms string) error {
	_, err := c.exec(ctx, fmt.Sprintf(c.pick(
		"UPDATE conclave_outbox_relay SET relay_key = greatest(relay_key::bigint, %s)::text WHERE id = 3",
		"UPDATE conclave_outbox_relay SET relay_key = greatest(CAST(relay_key AS SIGNED), %s) WHERE id = 3"), ms))
	return err
}

// checkKeeping checks the table and the rights, and returns since when rows are kept unless that is recorded. A
// relay calls it before it binds the outbox.
func (c connection) checkKeeping(ctx context.Context) (since int64, err error) {
	oldest := c.now()
	if c.keep > 0 {
		err := c.keepRows(ctx, []rowID{{0, "00000000-0000-0000-0000-000000000000"}})
		if err == nil {
			_, err = c.exec(ctx, "DELETE FROM conclave_outbox_relayed WHERE 1 = 0")
		}
		if err != nil {
			return 0, &keepError{err}
		}
		oldest = "coalesce((SELECT min(relayed_at) FROM conclave_outbox_relayed), " + oldest + ")"
	}
	if _, err := c.exec(ctx, "UPDATE conclave_outbox_relay SET relay_key = relay_key WHERE 1 = 0"); err != nil {
		return 0, fmt.Errorf("a relay records which rows a replay lacks, and cannot write that; in the database, run "+
			"`GRANT SELECT, INSERT, UPDATE ON conclave_outbox_relay TO` the relay's user: %w", err)
	}
	// Nothing is missing if this is the first relay.
	err = c.conn.QueryRowContext(ctx, "SELECT CASE WHEN EXISTS (SELECT 1 FROM conclave_outbox_relay) OR "+oldest+" < "+c.now()+
		" THEN "+c.unixMS(oldest)+" ELSE 0 END").Scan(&since)
	return since, err
}

// recordKeptSince has no effect if a time is recorded.
func (c connection) recordKeptSince(ctx context.Context, ms int64) error {
	_, err := c.exec(ctx, fmt.Sprintf("INSERT INTO conclave_outbox_relay (id, origin, relay_key) VALUES (3, '', '%d') ", ms)+
		c.pick("ON CONFLICT (id) DO NOTHING", "ON DUPLICATE KEY UPDATE id = id"))
	return err
}

// keepError means that a relay cannot use the table of kept rows.
type keepError struct{ error }

func (e *keepError) Unwrap() error { return e.error }

func (e *keepError) Error() string {
	return "a relay keeps its rows for a replay after a restore, and cannot use the table for them; run `conclave outbox tables --create`, " +
		"and in the database `GRANT SELECT, INSERT, UPDATE, DELETE ON conclave_outbox_relayed TO` the relay's user: " + e.error.Error()
}

// keptSince reports whether all rows that were relayed since a time are kept. at is that time in SQL.
func (c connection) keptSince(ctx context.Context, since time.Time, at string) (complete bool, err error) {
	var recorded string
	err = c.conn.QueryRowContext(ctx, "SELECT relay_key FROM conclave_outbox_relay WHERE id = 3").Scan(&recorded)
	if errors.Is(err, sql.ErrNoRows) { // only relays of 0.6.0 have run, or the table was emptied
		err = c.conn.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM conclave_outbox_relayed WHERE relayed_at < "+at+")").Scan(&complete)
		return complete, err
	} else if err != nil {
		return false, err
	}
	ms, err := strconv.ParseInt(recorded, 10, 64)
	return ms <= since.UnixMilli(), err
}
