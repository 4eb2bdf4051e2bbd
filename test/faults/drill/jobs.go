package drill

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

const (
	shopQuota = 1 << 20
	// retention is how long the shop keeps its done jobs. The producer outlasts the first ones.
	retention = time.Minute
	producing = 100 * time.Second
	orders    = 2
)

// shop is a namespace with a size quota, and its application. Each order is a job that waits for an invoice,
// which is another job. Each mail is enqueued together with a put.
type shop struct {
	*site
	client *conclave.Client
	// recovered is closed after the last crash. Until then, invoices keep running.
	recovered chan struct{}
	readers   sync.WaitGroup
	// running counts the jobs that the current worker has started, and unread those that have not ended.
	running, unread atomic.Int64

	mu sync.Mutex // protects what follows
	// handled is when a handler last returned for a deduplication ID, which is before the job's retention begins.
	handled map[string]time.Time
	// lost has the results that could not be read in time.
	lost []error
}

// crowdedQueues combines what can lose, swallow or starve a job: retained results, deduplication IDs, puts
// beside jobs, crashing workers, parents that wait for their children, a quota, and a node that is short of disk space.
func crowdedQueues(s *site) {
	s.launch("--min-free-space", oneOf(s, "400MiB", "560MiB")) // a crowded disk is near the first, and below the second
	must(s.root.CreateNamespaceWith(s.ctx, "shop", conclave.NamespaceOptions{MaxBytes: shopQuota}))
	p := &shop{site: s, client: s.dial(conclave.WithNamespace("shop")), recovered: make(chan struct{}), handled: make(map[string]time.Time)}
	s.OK(p.client.Queue("jobs").Set(s.ctx, conclave.RetainDone(retention)))
	disk := oneOf(s, s.Nodes()...).Disk().(rig.SimulatedDisk)
	disk.Crowd()
	s.sleep(givesWayWithin)

	for i := range orders {
		s.OK(errOf(p.enqueue(fmt.Sprint("order-", i))))
	}
	for range 2 { // this makes suspects of all orders and invoices
		crash := p.startWorker()
		s.await(manual, "the running orders and invoices", func() any { return p.running.Load() }, 2*orders)
		s.sleep(time.Second)
		crash()
	}
	close(p.recovered)
	defer p.startWorker()()
	p.produce()

	s.await("Q24", "the accepted jobs that have not ended", func() any { return p.unread.Load() }, 0)
	p.readers.Wait()
	s.Accepted("Q23", "reading each result until the end of its retention", errors.Join(p.lost...))
	s.drainBacklogs()
	s.OK(disk.Free())
	s.sleep(3 * givesWayWithin)
}

// noise returns bytes that cannot be compressed.
func noise(size int) []byte {
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(rand.Uint32())
	}
	return data
}

const mailBytes, putBytes, resultBytes = 4 << 10, 200, 100

func resultOf(name string) string { return fmt.Sprintf("%*s", resultBytes, name) }

// produce adds mails faster than their retention ends, and takes a lock after each.
func (p *shop) produce() {
	session := must(p.client.NewSession(p.ctx, conclave.WithTTL(time.Minute)))
	var accepted []string
	var rejected, acceptedAgain bool
	for i, began := 0, time.Now(); time.Since(began) < producing; i++ {
		name := fmt.Sprint("mail-", i)
		if i%20 == 3 {
			p.letDie(name)
		}
		duplicate, err := p.enqueue(name)
		if errors.Is(err, conclave.ErrQuotaExceeded) {
			rejected = true
			p.sleep(time.Second)
		} else {
			p.Accepted("N1", "a job beside a node that is short of disk space", err)
			p.Require("Q5", !duplicate, "a dead job has swallowed %s", name)
			accepted, acceptedAgain = append(accepted, name), acceptedAgain || rejected && time.Since(began) > retention
		}
		stored := p.stored(accepted)
		p.Require("Q23", stored <= shopQuota, "the namespace stores at least %d bytes", stored)
		p.Accepted("Q23", "a lock beside retained jobs", session.Mutex("m").Do(p.ctx, func(context.Context, *conclave.Hold) error { return nil }))
		p.sleep(50 * time.Millisecond)
	}
	p.Require("Q23", acceptedAgain, "jobs were not rejected (%t) and then accepted again", rejected)
}

// stored returns the bytes of the puts, and of the mails that must still exist.
func (p *shop) stored(mails []string) (bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range mails {
		if bytes += putBytes; p.handled[name].IsZero() || time.Since(p.handled[name]) < retention {
			bytes += mailBytes
		}
	}
	return bytes
}

// letDie leaves a dead job with a deduplication ID, unless the quota rejects it.
func (p *shop) letDie(name string) {
	q := p.client.Queue("jobs")
	id, err := q.Enqueue(p.ctx, nil, conclave.WithDedup(name), conclave.WithDelay(time.Hour))
	if !errors.Is(err, conclave.ErrQuotaExceeded) {
		p.Accepted("N1", "a job beside a node that is short of disk space", err)
		p.OK(q.Bury(p.ctx, id, "it fails"))
	}
}

// enqueue adds a job together with a put. Unless it was a duplicate, its result is then checked.
func (p *shop) enqueue(name string) (duplicate bool, err error) {
	job := conclave.OpEnqueue("jobs", noise(mailBytes), conclave.WithDedup(name), conclave.WithHeaders(map[string]string{"name": name}))
	result, err := p.client.Txn().Then(job, conclave.OpPut(name, string(noise(putBytes)))).Commit(p.ctx)
	if err != nil || result.Results[0].Duplicate {
		return err == nil, err
	}
	p.unread.Add(1)
	p.readers.Go(func() { p.read(name, result.Results[0].Job) })
	return false, nil
}

// read reads a job's result when it has ended, and again shortly before its retention ends.
func (p *shop) read(name string, id conclave.JobID) {
	for _, first := range []bool{true, false} {
		var result []byte
		end, err := p.client.Queue("jobs").Wait(p.ctx, id)
		if err == nil {
			result, err = end.ReadResult()
		}
		p.mu.Lock()
		left := retention - time.Since(p.handled[name])
		if string(result) != resultOf(name) && (left > 0 || first) {
			p.lost = append(p.lost, errors.Join(fmt.Errorf("%s has the result %q", name, result), err))
		}
		p.mu.Unlock()
		if first {
			p.unread.Add(-1)
			pause.For(p.ctx, left-2*time.Second)
		}
	}
}

// startWorker starts a process that runs all kinds of jobs.
func (p *shop) startWorker() (crash func()) {
	p.running.Store(0)
	session := must(p.client.NewSession(p.ctx, conclave.WithTTL(10*time.Second)))
	var working sync.WaitGroup
	working.Go(func() { _ = session.Worker("jobs").Work(p.ctx, 8, p.handle) }) // it ends with its session
	return func() {
		session.Detach()
		working.Wait()
	}
}

func (p *shop) handle(ctx context.Context, job *conclave.Job) error {
	name := job.Headers["name"]
	var number int
	p.running.Add(1)
	if _, err := fmt.Sscanf(name, "order-%d", &number); err == nil {
		if err := p.awaitInvoice(ctx, fmt.Sprint("invoice-", number), job.Attempt == 1); err != nil {
			return err
		}
	}
	select {
	case <-p.recovered:
	case <-ctx.Done():
		return ctx.Err()
	}
	p.mu.Lock()
	p.handled[name] = time.Now()
	p.mu.Unlock()
	return job.Ack(ctx, conclave.WithResult([]byte(resultOf(name))))
}

func (p *shop) awaitInvoice(ctx context.Context, name string, add bool) error {
	if add {
		if _, err := p.enqueue(name); err != nil {
			return err
		}
	}
	return errOf(p.client.Queue("jobs").WaitByDedup(ctx, name))
}
