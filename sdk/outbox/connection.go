package outbox

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/conclavehq/conclave/sdk/sqlfence"
)

var errReadOnly = errors.New("the database is read-only, as a standby is; the relay needs the primary")

// rowsAreHidden returns a row if row-level security applies to the user, unless its policies allow everything.
const rowsAreHidden = `SELECT 1 FROM pg_policy
WHERE polrelid = 'conclave_outbox'::regclass AND EXISTS (SELECT FROM unnest(polroles) AS r WHERE r = 0 OR pg_has_role(r, 'USAGE'))
HAVING row_security_active('conclave_outbox') AND (bool_and(polpermissive) AND bool_or(polcmd = '*' AND pg_get_expr(polqual, polrelid) = 'true')) IS NOT TRUE`

// connection is the table on one server. After a switchover, a pool has connections to several.
type connection struct {
	table
	conn *sql.Conn
}

// connected calls use with a connection of the pool. If that leads to a standby, it is discarded, so that
// the pool resolves the database's name again.
func (t table) connected(ctx context.Context, timeout time.Duration, use func(context.Context, connection) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := t.db.Conn(ctx)
	if err != nil {
		return fmt.Errorf("connecting to the database: %w", err)
	}
	defer conn.Close()
	if err = use(ctx, connection{t, conn}); errors.Is(err, errReadOnly) {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // which it returns
	}
	return err
}

// writable is an SQL condition. Depending on the version, read_only is a number or a word.
func (t table) writable() string {
	return t.pick("(SELECT current_setting('transaction_read_only') = 'off')", "(concat(@@read_only) IN ('0', 'OFF') AND NOT @@innodb_read_only)")
}

func (c connection) checkWritable(ctx context.Context) error {
	var writable bool
	if err := c.conn.QueryRowContext(ctx, "SELECT "+c.writable()).Scan(&writable); err != nil || writable {
		return err
	}
	return errReadOnly
}

// checkSettings rejects a connection that would miss a row, not commit a deletion, or read a row before its commit.
func (c connection) checkSettings(ctx context.Context) error {
	if err := c.checkWritable(ctx); err != nil {
		return err
	}
	if c.dialect == sqlfence.Postgres {
		return c.query(ctx, rowsAreHidden, nil, func(*sql.Rows) error {
			return errors.New("row-level security can hide rows of conclave_outbox; give the relay's user BYPASSRLS, or a policy USING (true)")
		})
	}
	// MariaDB and MySQL have different names for the isolation level.
	const query = "SHOW SESSION VARIABLES WHERE Variable_name IN ('autocommit', 'tx_isolation', 'transaction_isolation')"
	return c.query(ctx, query, nil, func(rows *sql.Rows) error {
		var name, value string
		if err := rows.Scan(&name, &value); err != nil || value != "OFF" && !strings.Contains(value, "UNCOMMITTED") {
			return err
		}
		return errors.New("the relay's connections need autocommit, and an isolation level other than READ UNCOMMITTED")
	})
}
