package system

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// poolSetting gives each producer of a workload a connection.
const poolSetting = "&pool_max_conns=80"

// riverQueue is River on PostgreSQL.
type riverQueue struct {
	pool     *pgxpool.Pool
	producer *river.Client[pgx.Tx]
}

type riverJob struct{ Body string }

func (riverJob) Kind() string { return queueName }

func openRiver(ctx context.Context, endpoint string) (_ JobQueue, err error) {
	var q riverQueue
	if q.pool, err = pgxpool.New(ctx, postgresURL(endpoint)+poolSetting); err != nil {
		return nil, err
	}
	migrator, err := rivermigrate.New(riverpgxv5.New(q.pool), nil)
	if err == nil {
		_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	}
	if err == nil {
		q.producer, err = river.NewClient(riverpgxv5.New(q.pool), &river.Config{FetchCooldown: river.FetchCooldownMin})
	}
	if err != nil {
		return nil, errors.Join(err, q.Close())
	}
	return q, nil
}

// Enqueue inserts the job in a transaction, as an application does.
func (q riverQueue) Enqueue(ctx context.Context, body string) error {
	return pgx.BeginFunc(ctx, q.pool, func(tx pgx.Tx) error {
		_, err := q.producer.InsertTx(ctx, tx, riverJob{body}, nil)
		return err
	})
}

// Work uses the shortest pause between fetches. The default of 100 ms would limit each handler to ten jobs a second.
func (q riverQueue) Work(ctx context.Context, handlers int, handle func(string)) error {
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, job *river.Job[riverJob]) error {
		handle(job.Args.Body)
		return nil
	}))
	client, err := river.NewClient(riverpgxv5.New(q.pool), &river.Config{
		Workers: workers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: handlers}},
		FetchCooldown: river.FetchCooldownMin,
		Logger:        slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})),
	})
	if err != nil {
		return err
	}
	if err := client.Start(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	<-ctx.Done()
	stopping, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return client.Stop(stopping)
}

func (q riverQueue) Unfinished(ctx context.Context) (n int64, err error) {
	err = q.pool.QueryRow(ctx, "SELECT count(*) FROM river_job WHERE state IN ('available', 'running', 'retryable', 'scheduled', 'discarded')").Scan(&n)
	return n, err
}

func (q riverQueue) Close() error {
	q.pool.Close()
	return nil
}
