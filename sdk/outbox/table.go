package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/conclavehq/conclave/sdk/sqlfence"
)

// table has the statements for conclave_outbox. Each of the relay's statements commits by itself: an open
// transaction of a paused relay would block the other relays.
type table struct {
	db      *sql.DB
	dialect sqlfence.Dialect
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

// checkSettings rejects connections that would not commit a deletion, or would read a row before its commit.
func (t table) checkSettings(ctx context.Context) error {
	if t.dialect == sqlfence.Postgres {
		return nil
	}
	var safe bool
	if err := t.db.QueryRowContext(ctx, "SELECT @@autocommit AND @@tx_isolation <> 'READ-UNCOMMITTED'").Scan(&safe); err != nil || safe {
		return err
	}
	return errors.New("the relay's connections need autocommit, and an isolation level other than READ UNCOMMITTED")
}

// header is what is known of a row before its content is read.
type header struct {
	rowID
	size int64
}

// list returns the oldest rows that have not been rejected, except those of some queues. Transactions
// commit out of order, so it always starts at the lowest seq.
func (t table) list(ctx context.Context, limit int, except []string) (found []header, err error) {
	query := "SELECT seq, id, octet_length(queue) + octet_length(options) + " + t.pick("octet_length(body)::bigint", "octet_length(body)") +
		" FROM conclave_outbox WHERE error IS NULL"
	var args []any
	for i, queue := range except {
		query, args = query+" AND queue <> "+t.pick(fmt.Sprint("$", i+1), "?"), append(args, queue)
	}
	err = t.query(ctx, fmt.Sprint(query, " ORDER BY seq LIMIT ", limit), args, func(rows *sql.Rows) error {
		var h header
		err := rows.Scan(&h.seq, &h.uuid, &h.size)
		found = append(found, h)
		return err
	})
	return found, err
}

// read returns those of the rows that still exist, in order.
func (t table) read(ctx context.Context, ids []rowID) (found []row, err error) {
	where, args := t.where(ids)
	query := "SELECT seq, id, queue, options, body FROM conclave_outbox" + where + " ORDER BY seq"
	err = t.query(ctx, query, args, func(rows *sql.Rows) error {
		var r row
		err := rows.Scan(&r.seq, &r.uuid, &r.queue, &r.options, &r.body)
		found = append(found, r)
		return err
	})
	return found, err
}

// InnoDB would otherwise scan a small table, and wait for the uncommitted rows of the application.
const byPrimaryKey = "conclave_outbox FORCE INDEX (PRIMARY)"

func (t table) delete(ctx context.Context, ids []rowID) error {
	where, args := t.where(ids)
	_, err := t.db.ExecContext(ctx, t.pick("DELETE FROM conclave_outbox", "DELETE conclave_outbox FROM "+byPrimaryKey)+where, args...)
	return err
}

// reject records why a row cannot be enqueued, which also hides it from list.
func (t table) reject(ctx context.Context, id rowID, why error) error {
	text := strings.ToValidUTF8(strings.ReplaceAll(fmt.Sprintf("%.1000s", why), "\x00", ""), "?")
	where, args := t.where([]rowID{id})
	_, err := t.db.ExecContext(ctx, t.pick("UPDATE conclave_outbox SET error = $3", "UPDATE "+byPrimaryKey+" SET error = ?")+where, append(args, text)...)
	return err
}

// where selects rows by IDs that match idLine. PostgreSQL's drivers cache each statement's text, so there
// the IDs are arguments. MariaDB's driver would need a second round trip for arguments.
func (t table) where(ids []rowID) (clause string, args []any) {
	seqs, uuids := make([]string, len(ids)), make([]string, len(ids))
	for i, id := range ids {
		seqs[i], uuids[i] = strconv.FormatInt(id.seq, 10), id.uuid
	}
	if t.dialect == sqlfence.Postgres {
		return " WHERE seq = ANY ($1::text::bigint[]) AND id = ANY ($2::text::uuid[])",
			[]any{"{" + strings.Join(seqs, ",") + "}", "{" + strings.Join(uuids, ",") + "}"}
	}
	return " WHERE seq IN (" + strings.Join(seqs, ",") + ") AND id IN ('" + strings.Join(uuids, "','") + "')", nil
}

func (t table) query(ctx context.Context, query string, args []any, scan func(*sql.Rows) error) (err error) {
	rows, err := t.db.QueryContext(ctx, query, args...)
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
