package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/conclavehq/conclave/sdk/sqlfence"
)

// table has the statements for conclave_outbox. Each of the relay's statements commits by itself: an open
// transaction of a paused relay would block the other relays.
type table struct {
	db      *sql.DB
	dialect sqlfence.Dialect
	// keep is how long relayed rows stay in conclave_outbox_relayed. If it is 0, that table is not used.
	keep time.Duration
}

func (t table) checkDialect() error {
	if t.dialect != sqlfence.Postgres && t.dialect != sqlfence.MySQL {
		return fmt.Errorf("outbox: unknown dialect %q; use sqlfence.Postgres or sqlfence.MySQL", t.dialect)
	}
	return nil
}

// pick returns the text for the dialect.
func (t table) pick(postgres, mysql string) string {
	if t.dialect == sqlfence.Postgres {
		return postgres
	}
	return mysql
}

func (t table) insertStatement() string {
	return "INSERT INTO conclave_outbox (queue, body, options) VALUES " + t.pick("($1, $2, $3)", "(?, ?, ?)")
}

// inlineBytes is the size up to which list returns a row's content. It limits the memory for a list, and
// saves most batches a second query.
const inlineBytes = 8 << 10

// listed is a row that has only its ID if its size is over inlineBytes.
type listed struct {
	row
	size int64
}

// list returns the oldest rows that have not been rejected, except those of some queues. Transactions
// commit out of order, so it always starts at the lowest seq. On a standby it returns nothing, because rows
// that were enqueued long ago may still exist there.
func (c connection) list(ctx context.Context, limit int, except []string) (found []listed, err error) {
	size := "octet_length(queue) + octet_length(options) + " + c.pick("octet_length(body)::bigint", "octet_length(body)")
	query := "SELECT seq, id, " + size
	for _, column := range []string{"queue", "options", "body"} {
		query += fmt.Sprintf(", CASE WHEN %s <= %d THEN %s ELSE '' END", size, inlineBytes, column)
	}
	// Without statistics, PostgreSQL would expect a plain IS NULL to match few rows, and sort the whole table.
	query += " FROM conclave_outbox WHERE CASE WHEN error IS NULL THEN " + c.writable() + " END"
	var args []any
	for i, queue := range except {
		query, args = query+" AND queue <> "+c.pick(fmt.Sprint("$", i+1), "CAST(? AS BINARY)"), append(args, queue)
	}
	err = c.query(ctx, fmt.Sprint(query, " ORDER BY seq LIMIT ", limit), args, func(rows *sql.Rows) error {
		var l listed
		err := rows.Scan(&l.seq, &l.uuid, &l.size, &l.queue, &l.options, &l.body)
		found = append(found, l)
		return err
	})
	return found, err
}

// maxSurveyed limits the rows that a survey counts.
const maxSurveyed = 100_000

// survey summarizes the table.
type survey struct {
	waiting, rejected int64
	// first is the seq of the oldest waiting row, and last that of the newest row.
	first, last int64
}

func (c connection) survey(ctx context.Context) (s survey, err error) {
	err = c.conn.QueryRowContext(ctx, fmt.Sprintf(`SELECT count(waiting), count(*) - count(waiting), coalesce(min(waiting), 0),
		(SELECT coalesce(max(seq), 0) FROM conclave_outbox)
		FROM (SELECT CASE WHEN error IS NULL THEN seq END AS waiting FROM conclave_outbox ORDER BY seq LIMIT %d) AS oldest`, maxSurveyed),
	).Scan(&s.waiting, &s.rejected, &s.first, &s.last)
	return s, err
}

// checkNoneRejected returns the error of the first rejected row.
func (c connection) checkNoneRejected(ctx context.Context) error {
	var seq, why string
	err := c.conn.QueryRowContext(ctx, "SELECT seq, error FROM conclave_outbox WHERE error IS NOT NULL ORDER BY seq LIMIT 1").Scan(&seq, &why)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("row %s is not a valid job; correct it and set its error to NULL, or delete it: %s", seq, why)
}

// read returns those of the rows that still exist, in order.
func (c connection) read(ctx context.Context, ids []rowID) (found []row, err error) {
	where, args := c.where(ids)
	query := "SELECT seq, id, queue, options, body FROM conclave_outbox" + where + " ORDER BY seq"
	err = c.query(ctx, query, args, func(rows *sql.Rows) error {
		var r row
		err := rows.Scan(&r.seq, &r.uuid, &r.queue, &r.options, &r.body)
		found = append(found, r)
		return err
	})
	return found, err
}

// InnoDB would otherwise scan a small table, and wait for the uncommitted rows of the application.
const byPrimaryKey = "conclave_outbox FORCE INDEX (PRIMARY)"

// delete returns once a synchronous standby has the deletion too.
func (c connection) delete(ctx context.Context, ids []rowID) error {
	if err := c.keepRows(ctx, ids); err != nil {
		return err
	}
	where, args := c.where(ids)
	deleted, err := c.exec(ctx, c.pick("DELETE FROM conclave_outbox", "DELETE conclave_outbox FROM "+byPrimaryKey)+where, args...)
	if err == nil && deleted == 0 {
		// An interrupted deletion can be visible before the standby has it, and only a write waits for the standby.
		// MariaDB and MySQL do not replicate an update that changes nothing.
		_, err = c.exec(ctx, c.pick("UPDATE conclave_outbox_relay SET origin = origin",
			"INSERT INTO conclave_outbox_relay (id, origin, relay_key) VALUES (2, '', uuid()) ON DUPLICATE KEY UPDATE relay_key = uuid()"))
	}
	return err
}

// exec returns the number of changed rows.
func (c connection) exec(ctx context.Context, statement string, args ...any) (int64, error) {
	result, err := c.conn.ExecContext(ctx, statement, args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// reject records why a row cannot be enqueued, which also hides it from list.
func (c connection) reject(ctx context.Context, id rowID, why error) error {
	text := strings.ToValidUTF8(strings.ReplaceAll(fmt.Sprintf("%.1000s", why), "\x00", ""), "?")
	where, args := c.where([]rowID{id})
	_, err := c.conn.ExecContext(ctx, c.pick("UPDATE conclave_outbox SET error = $3", "UPDATE "+byPrimaryKey+" SET error = ?")+where, append(args, text)...)
	return err
}

// where selects rows by IDs that match idLine. PostgreSQL's drivers cache each statement's text, so there
// the IDs are arguments. MariaDB's driver would need a second round trip for arguments.
func (c connection) where(ids []rowID) (clause string, args []any) {
	seqs, uuids := make([]string, len(ids)), make([]string, len(ids))
	for i, id := range ids {
		seqs[i], uuids[i] = strconv.FormatInt(id.seq, 10), id.uuid
	}
	if c.dialect == sqlfence.Postgres {
		// Outside a subquery, each text would be parsed again for every row.
		return " WHERE seq = ANY ((SELECT $1::text::bigint[])::bigint[]) AND id = ANY ((SELECT $2::text::uuid[])::uuid[])",
			[]any{"{" + strings.Join(seqs, ",") + "}", "{" + strings.Join(uuids, ",") + "}"}
	}
	return " WHERE seq IN (" + strings.Join(seqs, ",") + ") AND id IN ('" + strings.Join(uuids, "','") + "')", nil
}

func (c connection) query(ctx context.Context, query string, args []any, scan func(*sql.Rows) error) (err error) {
	rows, err := c.conn.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		if err := scan(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}
