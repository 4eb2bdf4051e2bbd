package database

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	gormpostgres "gorm.io/driver/postgres"
	"gorm.io/gorm"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/outbox"
	"github.com/conclavehq/conclave/sdk/sqlfence"
	"github.com/conclavehq/conclave/test/rig/manual"
)

const ormsPage = "orms.md"

// The body of exampleGORM is the manual's example.
func exampleGORM(ctx context.Context, db *gorm.DB, fence *sqlfence.Fence, box *outbox.Outbox, h *conclave.Hold) error {
	if err := fence.Advance(ctx, h); err != nil {
		return err
	}
	return db.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
		conn := tx.Statement.ConnPool
		if err := fence.Check(ctx, conn, h); err != nil {
			return err
		}
		if err := tx.Table("account").Where("id = 1").Update("balance", gorm.Expr("balance + 10")).Error; err != nil {
			return err
		}
		if err := box.Add(ctx, conn, "receipts", []byte("1")); err != nil {
			return err
		}
		return fence.Check(ctx, conn, h)
	})
}

// It is not parallel: Prisma's first query blocks the event loop, and on a busy machine for longer than the lock's TTL.
func TestManualORMs(t *testing.T) {
	b, payments, token := newBank(t, postgres), int64(0), int64(0)
	wantFencedPayment := func() {
		t.Helper()
		payments++
		b.wantPayments(payments)
		token = b.db.number(t, fmt.Sprint("SELECT token FROM conclave_fence WHERE token > ", token))
	}
	for _, block := range append(manual.Blocks(t, ormsPage, "SQLAlchemy", 2), manual.Blocks(t, ormsPage, "Django", 1)...) {
		b.run("python", "-c", block)
		wantFencedPayment()
	}
	for _, heading := range []string{"Drizzle", "Prisma"} {
		block := manual.Blocks(t, ormsPage, heading, 1)[0]
		b.run("typescript", "--input-type=module", "-e", strings.Replace(block, "@conclavehq/client", "../"+typescriptDir+"/build/database/src/index.js", 1))
		wantFencedPayment()
	}

	source, err := os.ReadFile("orms_manual_test.go")
	testkit.Must(t, err)
	if block := manual.Blocks(t, ormsPage, "GORM", 1)[0]; !strings.Contains(strings.ReplaceAll(string(source), "\n\t", "\n"), block) {
		t.Errorf("this file lacks the example:\n%s", block)
	}
	db, err := gorm.Open(gormpostgres.New(gormpostgres.Config{Conn: b.db.DB}))
	testkit.Must(t, err)
	testkit.Must(t, newSession(t).Mutex("account/1").Do(t.Context(), func(ctx context.Context, h *conclave.Hold) error {
		return exampleGORM(ctx, db, sqlfence.New(b.db.DB, sqlfence.Postgres), outbox.New(nil, sqlfence.Postgres), h)
	}))
	wantFencedPayment()
}
