package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/sdk/sqlfence"
)

// pruneBatch is how many rows one statement changes.
const pruneBatch = 1000

// fenceTable is the part of conclave_fence that belongs to one origin.
//
// A trigger raises the token of a new row to its floor, so that a former holder finds what looks like a
// successor's token. conclave_fence_floor has the origin's floor under ID 0, and a lower one for each older grant that
// was current. No floor ever falls, and only rows below their floor are deleted. Safety therefore does not depend on what the
// cluster reports. Each change of the floors first updates the row without an origin, which orders it with the triggers.
type fenceTable struct {
	db      *sql.DB
	dialect sqlfence.Dialect
	// origin is an address that the cluster has accepted, so it needs no escaping.
	origin string
}

// highest returns the highest token that the table has, or has had.
func (t fenceTable) highest(ctx context.Context) (token int64, err error) {
	err = t.db.QueryRowContext(ctx, fmt.Sprintf(`SELECT GREATEST(
(SELECT COALESCE(MAX(token), 0) FROM conclave_fence WHERE origin = '%[1]s'),
(SELECT COALESCE(MAX(token), 1) - 1 FROM conclave_fence_floor WHERE origin = '%[1]s'))`, t.origin)).Scan(&token)
	return token, err
}

// prune deletes the rows below a floor, except those that are held or that a transaction uses.
func (t fenceTable) prune(ctx context.Context, floor int64, held map[int64]int64) (deleted int64, err error) {
	floors, err := t.raise(ctx, floor, held)
	if err != nil {
		return 0, err
	}
	below := fmt.Sprintf("origin = '%s' AND token < %d", t.origin, floors[0])
	remove := "DELETE FROM conclave_fence WHERE id IN (SELECT id FROM conclave_fence WHERE id IN (%s) AND %s LIMIT %d FOR UPDATE SKIP LOCKED)"
	if t.dialect == sqlfence.MySQL { // a scan would wait for other rows
		remove = `DELETE f FROM (SELECT id FROM conclave_fence FORCE INDEX (PRIMARY) WHERE id IN (%s) AND %s LIMIT %d FOR UPDATE SKIP LOCKED) old
STRAIGHT_JOIN conclave_fence f FORCE INDEX (PRIMARY) ON f.id = old.id`
	}
	for after, more := int64(math.MinInt64), true; more; {
		page, err := tokens(t.db.QueryContext(ctx, fmt.Sprintf("SELECT id, token FROM conclave_fence WHERE id > %d AND %s ORDER BY id LIMIT %d", after, below, pruneBatch)))
		if err != nil {
			return deleted, err
		}
		var ids []string
		for id := range page {
			if after = max(after, id); floors[id] == 0 {
				ids = append(ids, fmt.Sprint(id))
			}
		}
		if more = len(page) == pruneBatch; len(ids) == 0 {
			continue
		}
		n, err := changed(t.db.ExecContext(ctx, fmt.Sprintf(remove, strings.Join(ids, ","), below, pruneBatch)))
		if deleted += n; err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}

// raise stores new floors, unless a concurrent prune has stored higher ones. It returns those that apply.
func (t fenceTable) raise(ctx context.Context, floor int64, held map[int64]int64) (map[int64]int64, error) {
	tx, err := t.db.BeginTx(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = tx.Rollback() }() // fails after the commit

	// Holders can wait for this transaction, so it must not wait for long itself.
	limits := "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '10s'; SET LOCAL idle_in_transaction_session_timeout = '5s'"
	if t.dialect == sqlfence.MySQL {
		limits = "SET innodb_lock_wait_timeout = 1, wait_timeout = 5"
	}
	if _, err := tx.ExecContext(ctx, limits); err != nil {
		return nil, err
	}
	if n, err := changed(tx.ExecContext(ctx, "UPDATE conclave_fence_floor SET token = token + 1 WHERE origin = '' AND id = 0")); n != 1 {
		return nil, cmp.Or(err, errors.New("conclave_fence_floor lacks its first row"))
	}
	old, err := tokens(tx.QueryContext(ctx, fmt.Sprintf("SELECT id, token FROM conclave_fence_floor WHERE origin = '%s'", t.origin)))
	if err != nil {
		return nil, err
	}
	floors := old
	if floor >= old[0] {
		floors = map[int64]int64{0: floor}
		for id, token := range held {
			// After a restore, a grant can be current again whose successor's row was deleted.
			if token = max(token, cmp.Or(old[id], old[0])); token < floor {
				floors[id] = token
			}
		}
	}
	if err := t.store(ctx, tx, floors); err != nil {
		return nil, err
	}
	return floors, tx.Commit()
}

// store replaces the floors, and verifies that the trigger applies them.
func (t fenceTable) store(ctx context.Context, tx *sql.Tx, floors map[int64]int64) error {
	statements := []string{fmt.Sprintf("DELETE FROM conclave_fence_floor WHERE origin = '%s'", t.origin)}
	var values []string
	for id, token := range floors {
		values = append(values, fmt.Sprintf("('%s', %d, %d)", t.origin, id, token))
	}
	for batch := range slices.Chunk(values, pruneBatch) {
		statements = append(statements, "INSERT INTO conclave_fence_floor VALUES "+strings.Join(batch, ","))
	}
	for _, statement := range append(statements, fmt.Sprintf("INSERT INTO conclave_fence (id, name, origin, token) VALUES (0, '', '%s', 0)", t.origin)) {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	if n, err := changed(tx.ExecContext(ctx, fmt.Sprint("DELETE FROM conclave_fence WHERE id = 0 AND token = ", floors[0]))); n != 1 {
		return cmp.Or(err, errors.New("its trigger is missing or disabled"))
	}
	return nil
}

// tokens reads the result of a query for IDs and tokens.
func tokens(rows *sql.Rows, err error) (map[int64]int64, error) {
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	byID := make(map[int64]int64)
	for rows.Next() {
		var id, token int64
		if err := rows.Scan(&id, &token); err != nil {
			return nil, err
		}
		byID[id] = token
	}
	return byID, rows.Err()
}

func changed(result sql.Result, err error) (int64, error) {
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}
