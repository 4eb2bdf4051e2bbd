package dns

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/statemachine/feed"
)

const webA = "web.service.conclave A"

func web(address string) *logv1.Instance {
	return &logv1.Instance{Service: "web", Id: "1", Address: address}
}

func (f *fixture) wantReads(want int) {
	f.t.Helper()
	f.change(func() {
		if f.reads != want {
			f.t.Errorf("%d queries, want %d", f.reads, want)
		}
	})
}

// once calls do after the next read.
func (f *fixture) once(do func()) {
	do = sync.OnceFunc(do)
	f.change(func() { f.afterRead = func(context.Context, *queryv1.Query) { do() } })
}

func TestCacheIsInvalidatedExactly(t *testing.T) {
	f := running(t, Config{})
	f.put(1, web("10.0.0.1"))
	f.want(webA, "NOERROR, 10.0.0.1")
	f.fill("other", 10)
	f.put(2, web("10.2.0.1"))
	f.want(webA, "NOERROR, 10.0.0.1")
	f.wantReads(1)

	f.put(1, web("10.0.0.2"))
	f.once(func() { f.put(1, web("10.0.0.3")) })
	f.want(webA, "NOERROR, 10.0.0.2")
	f.want(webA, "NOERROR, 10.0.0.3") // the change during the read was not lost
	f.wantReads(3)

	silently := func(address string) { f.change(func() { f.instances[key(1, "web")][0].Address = address }) }
	silently("10.0.0.4")
	f.feed.Reset(nil, 0) // a snapshot
	f.want(webA, "NOERROR, 10.0.0.4")

	f.server.source.Load().cache.mu.Lock() // no sweep takes the events
	f.put(1, web("10.0.0.5"))
	f.fill("other", feed.DefaultBuffer+1)
	f.server.source.Load().cache.mu.Unlock()
	f.want(webA, "NOERROR, 10.0.0.5")
}

// Queries that wait for a read share it, even if the service changes meanwhile.
func TestChangingServiceSharesReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := running(t, Config{})
		release := make(chan struct{})
		f.change(func() { f.afterRead = func(context.Context, *queryv1.Query) { <-release } })
		var queries sync.WaitGroup
		for i := range 50 {
			f.put(1, web(fmt.Sprint("10.0.0.", i+1)))
			want := "NOERROR, 10.0.0.1"
			if i > 0 {
				want = "NOERROR, 10.0.0.50"
			}
			queries.Go(func() { f.want(webA, want) })
			synctest.Wait()
		}
		close(release)
		queries.Wait()
		f.wantReads(2)
	})
}

// A large service that keeps changing is read at a limited rate, and only one query waits for it.
func TestLargeChangingService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pages, rest, pageTime = 4, 4 * pageSize * restPerInstance, time.Millisecond
		f := running(t, Config{})
		f.fill("web", pages*pageSize-1)
		version := 0
		update := func() {
			version++
			f.put(1, &logv1.Instance{Service: "web", Id: "0", Zone: "z", Address: fmt.Sprint("10.0.0.", version)})
		}
		want := func(version int) { f.want("z."+webA, fmt.Sprint("NOERROR, 10.0.0.", version)) }
		f.change(func() { f.afterRead = func(context.Context, *queryv1.Query) { <-time.After(pageTime) } })
		var queries sync.WaitGroup
		defer queries.Wait()

		update()
		for range 2 * maxReads { // during the first read
			queries.Go(func() { want(1) })
			synctest.Wait()
			update()
		}
		queries.Wait()
		want(1)
		f.wantReads(pages)

		<-time.After(rest)
		queries.Go(func() { want(version) })
		synctest.Wait()
		began := time.Now()
		if want(1); time.Since(began) > 0 {
			t.Error("a second query waited for the read")
		}
		queries.Wait()
		want(version)
		f.wantReads(2 * pages)

		// Records that changed long ago are not served during a read.
		update()
		<-time.After(sweepInterval + 2*rest)
		for range 2 {
			queries.Go(func() { want(version) })
		}
	})
}

func TestCacheIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 20_000
		f := running(t, Config{CacheBytes: limit})
		c := f.server.source.Load().cache
		for i := range 200 {
			f.fill(fmt.Sprint("s", i), 1)
			f.want(fmt.Sprint("s", i, ".service.conclave A"), "NOERROR, 10.1.0.0")
			f.want(fmt.Sprint("missing", i, ".service.eu.conclave A"), "NXDOMAIN")
		}
		if bytes, _ := c.totals(); bytes > limit || bytes < limit/2 {
			t.Errorf("the cache has %d bytes, with a limit of %d", bytes, limit)
		}
		f.feed.ResetNamespace(1)
		<-time.After(2 * sweepInterval)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.bytes != 0 || len(c.namespaces) != 0 {
			t.Errorf("%d bytes and %d namespaces remain", c.bytes, len(c.namespaces))
		}
	})
}

func TestServiceIsBounded(t *testing.T) {
	f := running(t, Config{})
	f.fill("web", 25_000)
	f.exchange(question(webA), overUDP)
	if bytes, skipped := f.server.source.Load().cache.totals(); bytes > maxServiceBytes+4096 || skipped < 5_000 || skipped > 7_000 {
		t.Errorf("%d bytes, %d skipped instances", bytes, skipped)
	}
}

func TestRevocation(t *testing.T) {
	f := running(t, Config{})
	forbid := func(forbidden bool) { f.change(func() { f.forbidden["web"] = forbidden }) }
	f.put(1, web("10.0.0.1"))
	f.once(func() { forbid(true) })
	f.want(webA, "NXDOMAIN") // during the read
	forbid(false)
	f.want(webA, "NOERROR, 10.0.0.1")
	forbid(true)
	f.want(webA, "NXDOMAIN") // although it is cached
}

func TestOutdatedPermissions(t *testing.T) {
	f := detached(t, Config{})
	f.put(1, web("10.0.0.1"))
	f.server.Attach(f.fakeCluster, func(context.Context, string, uint64) (Viewer, error) { return nil, auth.ErrOutdated })
	testkit.Must(t, f.server.source.Load().freshness.confirm(t.Context()))
	f.want(webA, "SERVFAIL")
}

func TestStaleness(t *testing.T) {
	const found, missing = "NOERROR, 10.0.0.1", "missing.service.conclave A"
	for _, maxStale := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			f := detached(t, Config{MaxStale: maxStale})
			set := func(leader, quorum error, wait time.Duration) {
				f.change(func() { f.leader, f.quorum = leader, quorum })
				<-time.After(wait)
			}
			unlessLimited := found
			if maxStale > 0 {
				unlessLimited = "SERVFAIL"
			}
			f.put(1, web("10.0.0.1"))
			f.want(webA, "SERVFAIL")

			set(api.ErrNoLeader, api.ErrUnavailable, 0) // a restart without a quorum
			f.attach()
			f.want(webA, "SERVFAIL")
			<-time.After(startupDelay)
			f.want(webA, unlessLimited)
			f.want(missing, "SERVFAIL")

			set(nil, api.ErrUnavailable, time.Hour) // catching up with a leader
			f.want(webA, "SERVFAIL")

			set(nil, nil, time.Second)
			f.want(webA, found)
			f.want(missing, "NXDOMAIN")

			set(api.ErrNoLeader, api.ErrUnavailable, 59*time.Second)
			f.want(webA, found)
			f.want(missing, "NXDOMAIN")
			f.want("db.election.conclave A", "SERVFAIL")
			<-time.After(2 * time.Second)
			f.want(webA, unlessLimited)

			set(nil, nil, time.Second)
			f.want(webA, found)
		})
	}
}

// A node answers as soon as it is ready, also just after an attempt to confirm its state has timed out.
func TestAnswersOnceReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := detached(t, Config{})
		f.put(1, web("10.0.0.1"))
		f.loaded = make(chan struct{})
		f.attach()
		<-time.After(confirmTimeout + time.Millisecond)
		f.want(webA, "SERVFAIL")
		close(f.loaded)
		synctest.Wait()
		f.want(webA, "NOERROR, 10.0.0.1")
	})
}

// A node that lacks a namespace or a permission must not report an existing election as missing.
func TestElectionOnLaggingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const db = "db.election.conclave A"
		f := detached(t, Config{})
		f.leaders["db"], f.forbidden["db"], f.loaded = "10.0.0.1", true, make(chan struct{})
		f.attach()
		f.want(db, "SERVFAIL")

		close(f.loaded)
		synctest.Wait()
		f.want(db, "NXDOMAIN")
		f.change(func() { f.catchUp = func() { clear(f.forbidden) } })
		f.want(db, "NOERROR, 10.0.0.1")
	})
}

// Reads of elections that wait for a quorum are limited in number and time, and do not delay services.
func TestBlockedElections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := running(t, Config{})
		f.put(1, web("10.0.0.1"))
		f.change(func() {
			f.afterRead = func(ctx context.Context, q *queryv1.Query) {
				if q.GetGetElection() != nil {
					<-ctx.Done()
				}
			}
		})
		began := time.Now()
		var queries sync.WaitGroup
		for range 3 * maxElectionReads {
			queries.Go(func() { f.want("db.election.conclave A", "SERVFAIL") })
		}
		synctest.Wait()
		f.wantReads(maxElectionReads)
		f.want(webA, "NOERROR, 10.0.0.1")
		queries.Wait()
		if took := time.Since(began); took != electionTimeout {
			t.Errorf("the queries took %s", took)
		}
	})
}

// Resolvers try their next server after SERVFAIL.
func TestNodeAsideServesNoRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := detached(t, Config{})
		f.put(1, web("10.0.0.1"))
		f.attach()
		synctest.Wait()
		f.want(webA, "NOERROR, 10.0.0.1")
		f.Set(condition.Stale)
		f.want(webA, "SERVFAIL")
		f.Set(condition.SlowDisk)
		f.want(webA, "NOERROR, 10.0.0.1")
	})
}
