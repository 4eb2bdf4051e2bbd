package drill

import (
	"context"
	"errors"
	"sync"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

const backlogQuota, backlogBodyBytes = 512 << 10, 10 << 10

// drainBacklogs checks that a backlog which has filled its quota still drains.
func (s *site) drainBacklogs() {
	// Each job has two attempts, and waits for a child that does not fit at first. Another client adds the child, with the handler's context.
	producer, parents := s.fill("parents")
	client := s.dial(conclave.WithNamespace("parents"))
	s.drain(client, parents, func(ctx context.Context, job *conclave.Job) error {
		child, err := producer.Queue("children").Enqueue(ctx, job.Body)
		if err != nil {
			return err
		}
		return errOf(client.Queue("children").Wait(ctx, child))
	})

	// The quota shrinks, so the queue waits for space that only its own jobs can free.
	client, reports := s.fill("reports")
	s.OK(client.Queue("backlog").Set(s.ctx, conclave.RetainDone(time.Second)))
	must(s.root.SetQuota(s.ctx, "reports", conclave.QuotaChange{MaxBytes: new(int64(backlogQuota * 3 / 4))}))
	s.sleep(5 * time.Second)
	s.drain(client, reports, func(ctx context.Context, job *conclave.Job) error {
		return job.Ack(ctx, conclave.WithResult([]byte("ok")))
	})

	// The results are kept for an hour, but each ack frees more than it stores.
	client, reports = s.fill("summaries")
	must(s.root.SetQuota(s.ctx, "summaries", conclave.QuotaChange{MaxBytes: new(int64(backlogQuota * 3 / 4))}))
	s.sleep(5 * time.Second)
	s.drain(client, reports, func(ctx context.Context, job *conclave.Job) error {
		return job.Ack(ctx, conclave.WithResult([]byte("ok")))
	})
	s.renderPages()
}

// renderPages checks that results stop within a quota, and stop no lock, although each is smaller than its body.
// The bodies compress, and the results do not.
func (s *site) renderPages() {
	const pages = 3 * backlogQuota / backlogBodyBytes
	must(s.root.CreateNamespaceWith(s.ctx, "pages", conclave.NamespaceOptions{MaxBytes: backlogQuota}))
	client := s.dial(conclave.WithNamespace("pages"))
	for range pages {
		s.Accepted("Q23", "a job that compresses", errOf(client.Queue("backlog").Enqueue(s.ctx, make([]byte, 2*backlogBodyBytes))))
	}
	session := must(client.NewSession(s.ctx, conclave.WithTTL(time.Minute)))
	var working sync.WaitGroup
	working.Go(func() { // it ends with its session
		_ = session.Worker("backlog").Work(s.ctx, 1, func(ctx context.Context, job *conclave.Job) error {
			return job.Ack(ctx, conclave.WithResult(noise(backlogBodyBytes)))
		})
	})
	defer working.Wait()
	defer session.Detach()
	s.sleep(30 * time.Second)
	stats := must(client.Queue("backlog").Stats(s.ctx))
	stored := stats.Done * backlogBodyBytes
	s.Require("Q23", stats.HeldBy == conclave.HeldBySpace && backlogQuota/2 < stored && stored <= backlogQuota, "the results take %d bytes: %+v", stored, stats)

	must(s.root.SetQuota(s.ctx, "pages", conclave.QuotaChange{MaxBytes: new(int64(backlogQuota / 2))}))
	s.await("S6", "a put over the quota is rejected", func() any { return errors.Is(errOf(client.Put(s.ctx, "k", "")), conclave.ErrQuotaExceeded) }, true)
	s.Accepted("S8", "a lock beside results", session.Mutex("m").Do(s.ctx, func(context.Context, *conclave.Hold) error { return nil }))
}

// fill creates a namespace, and adds jobs until its quota rejects one.
func (s *site) fill(namespace string) (client *conclave.Client, jobs int64) {
	must(s.root.CreateNamespaceWith(s.ctx, namespace, conclave.NamespaceOptions{MaxBytes: backlogQuota}))
	client = s.dial(conclave.WithNamespace(namespace))
	for ; ; jobs++ {
		_, err := client.Queue("backlog").Enqueue(s.ctx, noise(backlogBodyBytes), conclave.WithMaxAttempts(2))
		if errors.Is(err, conclave.ErrQuotaExceeded) {
			return client, jobs
		}
		s.Accepted("N1", "a job beside a node that is short of disk space", err)
		s.sleep(100 * time.Millisecond)
	}
}

// drain runs workers until all jobs of the backlog are done.
func (s *site) drain(client *conclave.Client, jobs int64, handle func(context.Context, *conclave.Job) error) {
	session := must(client.NewSession(s.ctx, conclave.WithTTL(time.Minute)))
	var working sync.WaitGroup // the workers end with their session
	working.Go(func() { _ = session.Worker("backlog").Work(s.ctx, 1, handle) })
	working.Go(func() {
		_ = session.Worker("children").Work(s.ctx, 1, func(context.Context, *conclave.Job) error { return nil })
	})
	defer working.Wait()
	defer session.Detach()
	s.await("Q23", "the jobs of a backlog at its quota that are done", func() any { return must(client.Queue("backlog").Stats(s.ctx)).Acked }, jobs)
}
