package database

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

const (
	// The two sides of a comparison alternate, so that a change in the machine's load affects both.
	benchRounds = 9
	benchSlice  = time.Second
	benchLoad   = 16
	// goal is the share of a leader's throughput that the fence must keep.
	goal = 0.7
)

// transact runs a function in a transaction.
type transact func(fn func(*sql.Tx) error) error

// BenchmarkFence compares transactions with and without the fence, on a PostgreSQL with default
// settings. Each reads and updates its goroutine's own row. Run it with -benchtime=1x.
func BenchmarkFence(b *testing.B) {
	db, session, ctx := newSchema(b, postgres), newSession(b), b.Context()
	db.SetMaxIdleConns(benchLoad)
	db.exec(b, "CREATE TABLE accounts AS SELECT id, 0::bigint AS n FROM generate_series(0, 999) id")
	db.exec(b, "ALTER TABLE accounts ADD PRIMARY KEY (id)")
	fence := sqlfence.New(db.DB, sqlfence.Postgres)
	term, err := session.Election(unique()).Campaign(ctx, "")
	testkit.Must(b, err)

	unfenced := func(fn func(*sql.Tx) error) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		return cmp.Or(fn(tx), tx.Commit())
	}
	leader := func(fn func(*sql.Tx) error) error { return fence.Tx(ctx, term, nil, fn) }
	advisory := func(fn func(*sql.Tx) error) error {
		return unfenced(func(tx *sql.Tx) error {
			if _, err := tx.Exec("SELECT pg_advisory_xact_lock($1)", 1); err != nil {
				return err
			}
			return fn(tx)
		})
	}
	mutex := session.Mutex(unique())
	locked := func(fn func(*sql.Tx) error) error {
		return mutex.Do(ctx, func(ctx context.Context, h *conclave.Hold) error { return fence.Tx(ctx, h, nil, fn) })
	}
	b.Run("leader-1", func(b *testing.B) { compare(b, 1, unfenced, leader, goal) })
	b.Run("leader-16", func(b *testing.B) { compare(b, benchLoad, unfenced, leader, goal) })
	b.Run("lock-vs-advisory", func(b *testing.B) { compare(b, 1, advisory, locked, 0) })
}

// compare reports the medians of all rounds, and fails if the ratio is below least.
func compare(b *testing.B, concurrent int, peer, fenced transact, least float64) {
	throughput(b, concurrent, fenced) // opens the connections
	var peers, fences, ratios []float64
	for range benchRounds {
		p, f := throughput(b, concurrent, peer), throughput(b, concurrent, fenced)
		peers, fences, ratios = append(peers, p), append(fences, f), append(ratios, f/p)
	}
	median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
	b.ReportMetric(0, "ns/op") // omits it
	b.ReportMetric(median(peers), "peer-tx/s")
	b.ReportMetric(median(fences), "fenced-tx/s")
	b.ReportMetric(median(ratios), "ratio")
	if median(ratios) < least {
		b.Errorf("%.0f transactions per second with the fence, %.0f without: the ratio %.2f is below %.1f",
			median(fences), median(peers), median(ratios), least)
	}
}

func throughput(b *testing.B, concurrent int, in transact) float64 {
	var done atomic.Int64
	var workers sync.WaitGroup
	errs, began := make([]error, concurrent), time.Now()
	for id := range concurrent {
		workers.Go(func() {
			for errs[id] == nil && time.Since(began) < benchSlice {
				errs[id] = in(func(tx *sql.Tx) error {
					var n int64
					if err := tx.QueryRow("SELECT n FROM accounts WHERE id = $1", id).Scan(&n); err != nil {
						return err
					}
					_, err := tx.Exec("UPDATE accounts SET n = $1 WHERE id = $2", n+1, id)
					return err
				})
				done.Add(1)
			}
		})
	}
	workers.Wait()
	testkit.Must(b, cmp.Or(errs...))
	return float64(done.Load()) / time.Since(began).Seconds()
}
