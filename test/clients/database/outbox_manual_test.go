package database

import (
	"context"
	"database/sql"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/outbox"
	"github.com/conclavehq/conclave/sdk/sqlfence"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// The body of this function is the manual's Go example.
func exampleAdd(ctx context.Context, db *sql.DB, tx *sql.Tx) error {
	box := outbox.New(db, sqlfence.Postgres)
	if err := box.Add(ctx, tx, "emails", []byte(`{"invoice":42}`), conclave.WithPriority(5)); err != nil {
		return err
	}
	return tx.Commit()
}

// wantInSource requires that a function of a file contains an example.
func wantInSource(t *testing.T, file, example string) {
	t.Helper()
	source, err := os.ReadFile(file)
	testkit.Must(t, err)
	if !strings.Contains(strings.ReplaceAll(string(source), "\n\t", "\n"), example) {
		t.Errorf("%s lacks the example:\n%s", file, example)
	}
}

func TestManualOutbox(t *testing.T) {
	const body = `{"invoice":42}`
	ctx, i, blocks := t.Context(), newInvoices(t, postgres), manual.Blocks(t, outboxPage, "Add a job", 4)
	p := newPostbox(t, i.db, sharedCluster(t))
	wantInSource(t, "outbox_manual_test.go", blocks[0])
	testkit.Must(t, exampleAdd(ctx, i.db.DB, p.begin("")))
	command(t, "python")
	manual.Run(t, t.TempDir(), append(i.environment(), "EXAMPLE="+blocks[1]), python+` -B -c "$EXAMPLE"`)
	command(t, "typescript")
	script := strings.Replace(blocks[2], "@conclavehq/client", "./build/database/src/index.js", 1)
	manual.Run(t, typescriptDir, append(i.environment(), "EXAMPLE="+script), `node --input-type=module -e "$EXAMPLE"`)
	i.db.exec(t, blocks[3])
	conn, err := pgx.Connect(ctx, postgres.source(i.db.database))
	testkit.Must(t, err)
	testkit.Must(t, pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		return outbox.AddFunc(ctx, p.outbox(nil), tx.Exec, "emails", []byte(body), conclave.WithPriority(5))
	}))
	testkit.Must(t, conn.Close(ctx))

	relay := p.startExample()
	p.awaitRows(0)
	queue := p.cluster.Root.Queue("emails")
	p.wantJobs(queue, body, body, body, body, body)
	for _, job := range p.jobs(queue, conclave.JobReady) {
		if job.Priority != 5 {
			t.Errorf("job %d has the priority %d", job.ID, job.Priority)
		}
	}
	if code, err := relay.End(syscall.SIGTERM); code != 0 || err != nil {
		t.Errorf("the relay ended with %d: %v", code, err)
	}
}

func TestManualOutboxInSQL(t *testing.T) {
	t.Parallel()
	p := newPostbox(t, newSchema(t, postgres), sharedCluster(t))
	const body = `{"file":"C:\\new\\a.pdf","item":"27\" ë\n"}`
	insert := manual.Blocks(t, outboxPage, "Add a job", 4)[3]
	p.db.exec(t, strings.NewReplacer(`{"invoice":42}`, body, "emails", p.queue).Replace(insert))
	p.db.exec(t, "CREATE TABLE payments (note text)")
	p.db.exec(t, strings.ReplaceAll(manual.Blocks(t, outboxPage, "Add jobs from a trigger", 1)[0], "receipts", p.queue))
	p.db.exec(t, "INSERT INTO payments VALUES ($1)", `a\b"`)
	p.says(0, "relayed 2 rows", "outbox", "relay", "--once")
	p.want(body, `{"note":"a\\b\""}`)
}
