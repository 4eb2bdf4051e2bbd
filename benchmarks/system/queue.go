package system

import (
	"context"
	"errors"
	"fmt"

	conclave "github.com/conclavehq/conclave/sdk"
)

// queueName is the name of every JobQueue.
const queueName = "jobs"

// JobQueue is a queue with at-least-once delivery, and its system's usual worker.
type JobQueue interface {
	// Enqueue returns when the job is durable.
	Enqueue(ctx context.Context, body string) error
	// Work runs concurrent handlers, and acknowledges each job after its handler. It returns nil when ctx ends.
	Work(ctx context.Context, handlers int, handle func(body string)) error
	// Unfinished counts the jobs that have not been acknowledged.
	Unfinished(ctx context.Context) (int64, error)
	Close() error
}

// OpenQueue creates an empty queue, with a client of its own.
func (c *Cluster) OpenQueue(ctx context.Context) (JobQueue, error) {
	switch c.System() {
	case Conclave{}.Name():
		client, err := conclave.Dial(ctx, c.Endpoints())
		return conclaveQueue{client}, err
	case JetStream{}.Name():
		return openJetStream(ctx, c.nodes)
	case Postgres{}.Name():
		return openRiver(ctx, c.nodes[0].ClientURL)
	}
	return nil, fmt.Errorf("%s has no job queue for Go", c.System())
}

// OpenQueueWithPlainAcks is OpenQueue, but JetStream's handlers do not wait for their acks.
func (c *Cluster) OpenQueueWithPlainAcks(ctx context.Context) (JobQueue, error) {
	q, err := c.OpenQueue(ctx)
	if js, ok := q.(jetStreamQueue); ok {
		js.plainAcks = true
		return js, err
	}
	return q, err
}

type conclaveQueue struct{ *conclave.Client }

func (q conclaveQueue) Enqueue(ctx context.Context, body string) error {
	_, err := q.Queue(queueName).Enqueue(ctx, []byte(body))
	return err
}

func (q conclaveQueue) Work(ctx context.Context, handlers int, handle func(string)) error {
	s, err := q.NewSession(ctx)
	if err != nil {
		return err
	}
	err = s.Worker(queueName).Work(ctx, handlers, func(_ context.Context, job *conclave.Job) error {
		handle(string(job.Body))
		return nil
	})
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	return errors.Join(err, s.Close(context.WithoutCancel(ctx)))
}

func (q conclaveQueue) Unfinished(ctx context.Context) (int64, error) {
	stats, err := q.Queue(queueName).Stats(ctx)
	if err != nil {
		return 0, err
	}
	return stats.Ready + stats.Delayed + stats.Claimed + stats.Dead, nil
}
