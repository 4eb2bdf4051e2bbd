// Package sandbox is an application's test. test/clients/database, which does not link the server, runs it with a database.
package sandbox

import (
	"database/sql"
	"os"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/sdk/outbox"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

func TestDrainOutbox(t *testing.T) {
	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	db.SetMaxOpenConns(1)
	if _, err := db.Exec("INSERT INTO conclave_outbox (queue, body) VALUES ('emails', '1'), ('emails', '2')"); err != nil {
		t.Fatal(err)
	}
	client := conclavetest.Start(t).Client(t)
	rows := conclavetest.DrainOutbox(t, outbox.New(db, sqlfence.Postgres), client)
	if stats, err := client.Queue("emails").Stats(t.Context()); err != nil || rows != 2 || stats.Ready != 2 {
		t.Fatalf("%d rows, and the queue has %+v: %v", rows, stats, err)
	}
}
