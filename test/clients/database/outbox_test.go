package database

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/outbox"
	"github.com/conclavehq/conclave/sdk/sqlfence"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const outboxPage = "outbox.md"

var relayTasks = []profile.Task{profile.ReadKeys, profile.WriteKeys, profile.Enqueue}

// postbox is a database with the manual's outbox, and an unused queue.
type postbox struct {
	testing.TB
	db      *schema
	cluster *profile.Cluster
	queue   string
	logged  lockedBuffer
}

func newPostbox(t testing.TB, db *schema, cluster *profile.Cluster) *postbox {
	t.Helper()
	tables := manual.BlocksIn(t, db.checkout, outboxPage, "Create the tables", 2)
	for statement := range strings.SplitSeq(strings.TrimSuffix(pick(db.server, tables[0], tables[1]), ";\n"), ";") {
		db.exec(t, statement)
	}
	p := &postbox{TB: t, db: db, cluster: cluster, queue: unique()}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the relays logged:\n%.4000s", &p.logged)
		}
	})
	return p
}

func eachPostbox(t *testing.T, test func(*postbox)) {
	t.Parallel()
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			test(newPostbox(t, newSchema(t, s), sharedCluster(t)))
		})
	}
}

type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func (p *postbox) outbox(db *sql.DB) *outbox.Outbox {
	return outbox.New(db, sqlfence.Dialect(p.db.dialect), outbox.WithLogger(slog.New(slog.NewTextHandler(&p.logged, nil))))
}

func (p *postbox) client() *conclave.Client {
	return p.cluster.Client(p, profile.ClientPort, relayTasks...)
}

// relay runs a relay until stop is called or the test ends.
func (p *postbox) relay(db *sql.DB, client *conclave.Client) (stop func()) {
	ctx, cancel := context.WithCancel(p.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := p.outbox(db).Relay(ctx, client, "test"); err != nil {
			p.Errorf("the relay has ended: %v", err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	p.Cleanup(stop)
	return stop
}

// begin returns a transaction that has added jobs.
func (p *postbox) begin(queue string, bodies ...string) *sql.Tx {
	p.Helper()
	tx, err := p.db.BeginTx(p.Context(), nil)
	testkit.Must(p, err)
	for _, body := range bodies {
		testkit.Must(p, p.outbox(nil).Add(p.Context(), tx, queue, []byte(body)))
	}
	return tx
}

func (p *postbox) add(bodies ...string) {
	p.Helper()
	testkit.Must(p, p.begin(p.queue, bodies...).Commit())
}

func numbered(n int) (bodies []string) {
	for i := range n {
		bodies = append(bodies, fmt.Sprint(i))
	}
	return bodies
}

func (p *postbox) awaitRows(n int64) {
	p.Helper()
	count := func() int64 { return p.db.number(p, "SELECT count(*) FROM conclave_outbox") }
	if !testkit.Poll(launch.Patience, func() bool { return count() == n }) {
		p.Fatalf("the outbox has %d rows, want %d", count(), n)
	}
}

func (p *postbox) awaitLog(text string) {
	p.Helper()
	if !testkit.Poll(launch.Patience, func() bool { return strings.Contains(p.logged.String(), text) }) {
		p.Fatalf("no relay has logged %q", text)
	}
}

func (p *postbox) jobs(queue *conclave.Queue, state conclave.JobState) (jobs []*conclave.JobInfo) {
	p.Helper()
	for job, err := range queue.Peek(p.Context(), state) {
		testkit.Must(p, err)
		jobs = append(jobs, job)
	}
	return jobs
}

// wantJobs requires exactly these ready jobs, in order.
func (p *postbox) wantJobs(queue *conclave.Queue, bodies ...string) {
	p.Helper()
	var got []string
	for _, job := range p.jobs(queue, conclave.JobReady) {
		got = append(got, string(job.Body))
	}
	if !slices.Equal(got, bodies) {
		p.Fatalf("the queue has %d jobs, want %d:\n%.8q\n%.8q", len(got), len(bodies), got, bodies)
	}
}

func (p *postbox) want(bodies ...string) {
	p.Helper()
	p.wantJobs(p.cluster.Root.Queue(p.queue), bodies...)
}

// Promise R9, for the insert of each client and driver.
func addToOutbox(s *scene) {
	p, queue := newPostbox(s, s.db, s.cluster), s.name+`/ü😀'"\%s?$1`
	var everyByte []byte
	for b := range 256 {
		everyByte = append(everyByte, byte(b))
	}
	enqueue := func(body []byte) request { return request{Op: "enqueue", Name: queue, Text: hex.EncodeToString(body)} }
	s.lock()
	s.do(begin, enqueue([]byte("rolled back")))
	s.try(rollback).fails(s, "", "rolled back")
	s.do(begin, enqueue(everyByte), enqueue(nil))
	s.try(enqueue(make([]byte, 1<<20+1))).fails(s, "", "the limit is 1048576")
	s.try(request{Op: "enqueue"}).fails(s, "", "queue", "empty")
	if strings.HasPrefix(s.w.style, "aio-") {
		s.try(request{Op: "enqueue", Name: queue, Kind: "wrong with"}).fails(s, "", "add_async")
	}
	s.do(commit)
	if s.w.language != "python" || s.w.style == "aio-asyncpg" { // a pool, or autocommit mode
		s.try(enqueue(nil)).fails(s, "", "transaction")
	}

	defer p.relay(s.db.DB, p.client())()
	p.awaitRows(0)
	q := s.cluster.Root.Queue(queue)
	jobs := append(p.jobs(q, conclave.JobDelayed), p.jobs(q, conclave.JobBlocked)...)
	if len(jobs) != 2 || !bytes.Equal(jobs[0].Body, everyByte) || len(jobs[1].Body) != 0 {
		s.Fatalf("the queue has the jobs %+v", jobs)
	}
	if j := jobs[0]; j.Priority != 5 || j.Group != "group" || j.MaxAttempts != 3 || j.DueIn < 50*time.Minute ||
		!maps.Equal(j.Headers, map[string]string{"hook": "hook", "own": queue}) {
		s.Fatalf("the job has lost options: %+v", j)
	}
}

// Promise R9.
func TestOutboxWithOverlappingTransactions(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		p.relay(p.db.DB, p.client())
		slow, failing := p.begin(p.queue, "slow"), p.begin(p.queue, "rolled back")
		p.add(numbered(50)...)
		p.awaitRows(0) // the open transactions do not block the deletion
		testkit.Must(p, failing.Rollback())
		testkit.Must(p, slow.Commit())
		p.awaitRows(0)
		p.want(append(numbered(50), "slow")...)
	})
}

func TestOutboxWithReusedNumbers(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		for _, body := range numbered(2) {
			p.db.exec(p, "TRUNCATE conclave_outbox"+pick(p.db.server, " RESTART IDENTITY", ""))
			p.add(body)
			stop := p.relay(p.db.DB, p.client())
			p.awaitRows(0)
			stop()
		}
		p.want("0", "1")
	})
}

func TestOutboxWithLargeBodies(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		var bodies []string
		for i, size := range []int{1<<20 - 1000, 1 << 20, 1 << 20, 1, 1 << 20, 1 << 20} {
			bodies = append(bodies, strings.Repeat(fmt.Sprint(i), size))
		}
		p.add(bodies...)
		p.relay(p.db.DB, p.client())
		p.awaitRows(0)
		p.want(bodies...)
	})
}
