package database

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/sqlfence"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// The bodies of these two functions are the manual's Go examples.

func exampleTx(ctx context.Context, c *conclave.Client, db *sql.DB) error {
	fence := sqlfence.New(db, sqlfence.Postgres)
	return c.Mutex("invoice/42").Do(ctx, func(ctx context.Context, h *conclave.Hold) error {
		return fence.Tx(ctx, h, nil, func(tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "UPDATE invoices SET state = 'sent' WHERE id = 42")
			return err
		})
	})
}

func examplePgx(ctx context.Context, fence *sqlfence.Fence, pool *pgxpool.Pool, h *conclave.Hold) error {
	if err := fence.Advance(ctx, h); err != nil {
		return err
	}
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		if err := sqlfence.CheckFunc(ctx, fence, tx.QueryRow, h); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, "UPDATE invoices SET state = 'sent' WHERE id = 42")
		return err
	})
}

// invoices is the database of the examples.
type invoices struct {
	*testing.T
	db    *schema
	token int64
}

func newInvoices(t *testing.T, s *server) *invoices {
	db := newSchema(t, s)
	db.exec(t, "CREATE TABLE invoices (id int PRIMARY KEY, state text)")
	db.exec(t, "INSERT INTO invoices VALUES (42, 'new')")
	return &invoices{T: t, db: db}
}

func (i *invoices) sent() bool {
	return i.db.number(i, "SELECT count(*) FROM invoices WHERE state = 'sent'") == 1
}

// wantSent requires that an example has advanced the common row and updated the invoice.
func (i *invoices) wantSent(example string) {
	i.Helper()
	token := i.db.number(i, fmt.Sprint("SELECT token FROM conclave_fence WHERE origin = 'default' AND name = 'invoice/42' AND id = ", fenceID("mutex", "invoice/42")))
	if !i.sent() || token <= i.token {
		i.Fatalf("%s: sent is %t, and the token went from %d to %d", example, i.sent(), i.token, token)
	}
	i.token = token
	i.db.exec(i, "UPDATE invoices SET state = 'new'")
}

// environment lets programs connect without arguments.
func (i *invoices) environment() []string {
	return append(environment(i, sharedCluster(i)), manual.Path(i, map[string]string{"conclave": conclaveBinary(i)}),
		"PGHOST=127.0.0.1", fmt.Sprint("PGPORT=", postgres.port), "PGUSER=postgres", "PGDATABASE="+i.db.database, "PGSSLMODE=disable")
}

func TestManualGo(t *testing.T) {
	source, err := os.ReadFile("manual_test.go")
	testkit.Must(t, err)
	blocks := manual.Blocks(t, page, "Go", 2)
	for _, block := range blocks {
		if !strings.Contains(strings.ReplaceAll(string(source), "\n\t", "\n"), block) {
			t.Errorf("this file lacks the example:\n%s", block)
		}
	}

	i, session := newInvoices(t, postgres), newSession(t)
	testkit.Must(t, exampleTx(t.Context(), sharedCluster(t).Client(t, profile.ClientPort, profile.Lock), i.db.DB))
	i.wantSent("Tx")
	pool, err := pgxpool.New(t.Context(), postgres.source(i.db.database))
	testkit.Must(t, err)
	defer pool.Close()
	fence := sqlfence.New(stdlib.OpenDBFromPool(pool), sqlfence.Postgres)
	testkit.Must(t, session.Mutex("invoice/42").Do(t.Context(), func(ctx context.Context, h *conclave.Hold) error {
		testkit.Must(t, examplePgx(ctx, fence, pool, h))
		if err := sqlfence.CheckFunc(ctx, fence, pool.QueryRow, h); err == nil {
			t.Error("CheckFunc accepts a pool")
		}
		return nil
	}))
	i.wantSent("pgx")
}

func TestManualPythonAndTypeScript(t *testing.T) {
	i := newInvoices(t, postgres)
	command(t, "python")
	for _, block := range manual.Blocks(t, page, "Python", 2) {
		manual.Run(t, t.TempDir(), append(i.environment(), "EXAMPLE="+block), python+` -B -c "$EXAMPLE"`)
		i.wantSent(block)
	}
	command(t, "typescript")
	block := strings.Replace(manual.Blocks(t, page, "TypeScript", 1)[0], "@conclavehq/client", "./build/database/src/index.js", 1)
	manual.Run(t, typescriptDir, append(i.environment(), "EXAMPLE="+block), `node --input-type=module -e "$EXAMPLE"`)
	i.wantSent(block)
}

func TestManualPlainSQL(t *testing.T) {
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			i, dir := newInvoices(t, s), t.TempDir()
			connected := fmt.Sprintf("mariadb --no-defaults -h 127.0.0.1 -P %d -u root %s", s.port, i.db.database)
			example := testkit.Value(os.ReadFile(filepath.Join(manual.Root(t), "examples/sqlfence", pick(s, "postgres.sh", "mariadb.sh"))))(t)
			script := strings.Replace(string(example), "mariadb billing", connected, 1)
			testkit.Must(t, os.WriteFile(filepath.Join(dir, "send.sh"), []byte(script), 0o600))
			const locked = "conclave lock invoice/42 -- bash send.sh"
			for range 2 {
				manual.Run(t, dir, i.environment(), locked)
				i.wantSent(locked)
			}
			for _, change := range []string{"token = token + 1000000", "token = 1, origin = 'other@7'"} {
				i.db.exec(t, "UPDATE conclave_fence SET "+change)
				before := i.db.number(t, "SELECT token FROM conclave_fence")
				out, err := manual.Try(t.Context(), dir, i.environment(), locked)
				rejected := err != nil && strings.Contains(out, pick(s, "no rows returned", "stale token"))
				if !rejected || i.sent() || i.db.number(t, "SELECT token FROM conclave_fence") != before {
					t.Errorf("after SET %s, the script was not rejected without an effect: %v\n%s", change, err, out)
				}
			}
		})
	}
}

func TestManualJobs(t *testing.T) {
	blocks := manual.Blocks(t, page, "Jobs", 3)
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			db := newSchema(t, s)
			db.exec(t, blocks[0])
			first, err := db.BeginTx(t.Context(), nil)
			testkit.Must(t, err)
			_, err = first.Exec(blocks[1])
			testkit.Must(t, err)
			second := make(chan error, 1)
			go func() {
				_, err := db.Exec(blocks[1])
				second <- err
			}()
			db.awaitWaiting(t, 1)
			testkit.Must(t, first.Commit())
			if err := <-second; err == nil || !strings.Contains(strings.ToLower(err.Error()), "duplicate") {
				t.Errorf("the second attempt got %v, want a duplicate key", err)
			}
			db.exec(t, "INSERT INTO finished_jobs VALUES ('emails', '1', CURRENT_TIMESTAMP - INTERVAL '31' DAY)")
			db.exec(t, blocks[2])
			if left := db.number(t, "SELECT sum(CASE job_key WHEN '1' THEN 10 ELSE 1 END) FROM finished_jobs"); left != 1 {
				t.Errorf("the rows that are left add up to %d, want only the recent job", left)
			}
		})
	}
}
