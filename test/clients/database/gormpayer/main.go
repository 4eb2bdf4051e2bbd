// Command gormpayer books payments with GORM. ../orms_test.go has the protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"sync"
	"time"

	"gorm.io/driver/mysql"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/outbox"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

type request struct {
	Op, Name, Kind string
	TTL, Idle      time.Duration
}

var in, out = json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func receive() (r request) {
	must(in.Decode(&r))
	return r
}

func main() {
	ctx, style, dialect, source := context.Background(), os.Args[1], sqlfence.Dialect(os.Args[2]), os.Args[3]
	open := map[sqlfence.Dialect]func(string) gorm.Dialector{sqlfence.Postgres: postgres.Open, sqlfence.MySQL: mysql.Open}[dialect]
	db, err := gorm.Open(open(source), &gorm.Config{Logger: logger.Discard, PrepareStmt: style == "gorm-prepared"})
	must(err)
	pool, err := db.DB()
	must(err)
	client, err := conclave.Dial(ctx, nil, conclave.FromEnv())
	must(err)
	for {
		r := receive()
		session, err := client.NewSession(ctx, conclave.WithTTL(r.TTL*time.Millisecond))
		must(err)
		fence := sqlfence.New(pool, dialect, sqlfence.WithIdleTimeout(r.Idle*time.Millisecond))
		// The block's context could cancel the commit, which leaves its outcome unknown.
		err = session.Mutex(r.Name).Do(ctx, func(_ context.Context, h *conclave.Hold) error {
			must(fence.Advance(ctx, h))
			if r.Op == "race" {
				return race(ctx, db, fence, h, r.Kind == "fail")
			}
			return db.Transaction(func(tx *gorm.DB) error { return book(ctx, tx, fence, outbox.New(nil, dialect), h) })
		})
		response := map[string]string{}
		if err != nil && !errors.Is(err, conclave.ErrLostAfterBlock) {
			response["error"] = err.Error()
		}
		if errors.Is(err, sqlfence.ErrStale) {
			response["kind"] = "stale"
		}
		must(out.Encode(response))
	}
}

// race is described in ../end_test.go.
func race(ctx context.Context, db *gorm.DB, fence *sqlfence.Fence, h *conclave.Hold, fail bool) error {
	var work sync.WaitGroup
	defer work.Wait()
	return db.Transaction(func(tx *gorm.DB) error {
		must(fence.Check(ctx, tx.Statement.ConnPool, h))
		writeTwice := func() {
			for range 2 {
				tx.Table("account").Where("id = 1").Update("balance", 10) // the work ignores errors
			}
		}
		if fail {
			work.Go(writeTwice)
		}
		must(out.Encode(struct{}{}))
		receive()
		if fail {
			must(out.Encode(struct{}{}))
			return errors.New("rolled back")
		}
		writeTwice()
		return nil
	})
}

func book(ctx context.Context, tx *gorm.DB, fence *sqlfence.Fence, box *outbox.Outbox, h *conclave.Hold) error {
	var account struct{ ID, Balance int }
	must(fence.Check(ctx, tx.Statement.ConnPool, h))
	must(box.Add(ctx, tx.Statement.ConnPool, "receipts", []byte("1")))
	must(tx.Table("account").Take(&account).Error)
	must(out.Encode(map[string]string{"value": "read"}))
	if receive().Op == "await loss" {
		<-h.Context().Done()
	}
	account.Balance += 10
	if err := tx.Table("account").Save(&account).Error; err != nil {
		return err
	}
	return fence.Check(ctx, tx.Statement.ConnPool, h)
}
