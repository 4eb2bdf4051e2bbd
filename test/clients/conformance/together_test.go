package conformance

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// tally is what the clients have done together.
type tally struct {
	mu       sync.Mutex // protects the fields below
	tokens   []int64
	written  []conclave.Event
	rejected int
	enqueued []conclave.JobID
	started  map[conclave.JobID]bool
	// writes and jobs count by client.
	writes, jobs map[string]int
}

func (t *tally) note(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
}

// contend takes the lock again and again. It writes with each hold whether or not that was lost.
func (t *tally) contend(ctx context.Context, r *rig, name string) {
	for ctx.Err() == nil {
		hold := r.start("lock", fields{"name": "m", "ttl_ms": ttl, "timeout_ms": 2 * ttl})
		got := hold.response()
		if got.Error != "" {
			continue
		}
		t.note(func() { t.tokens = append(t.tokens, got.Token) })
		for range 3 {
			put := r.start("put", fields{"key": "fenced", "value": fmt.Sprint(got.Token), "guard": hold}).response()
			t.note(func() {
				if put.Error == "" {
					t.writes[name]++
				} else {
					t.rejected++
				}
			})
			r.elapse(20 * time.Millisecond)
		}
		r.start("release", fields{"of": hold}).response()
	}
}

func (t *tally) work(ctx context.Context, r *rig, name string) {
	worker := r.start("work", fields{"name": "q", "concurrency": 2, "claim_ms": claim, "grace_ms": time.Second, "ttl_ms": ttl})
	for {
		job, more := worker.next(ctx, "job")
		if !more {
			worker.never("") // it has not given up
			return
		}
		t.note(func() { t.started[conclave.JobID(job.Job)], t.jobs[name] = true, t.jobs[name]+1 })
		r.elapse(50 * time.Millisecond)
		r.do("finish", fields{"of": worker, "job": job.Job})
	}
}

// killLeader kills the node that leads a namespace, and starts it again.
func killLeader(r *rig, c *profile.Cluster) {
	r.until("a leader to kill", func() bool {
		for _, n := range c.Nodes {
			if status, err := r.root.NamespaceStatus(r.brief(), n.URL(profile.ClientPort)); err == nil && status.IsLeader {
				n.Kill()
				r.elapse(time.Second)
				r.must(n.Restart())
				return true
			}
		}
		return false
	})
}

func TestLanguagesTogether(t *testing.T) {
	testtier.Full(t)
	c, nodes := productionCluster(t)
	namespace, seen := newNamespace(t, c), &tally{started: map[conclave.JobID]bool{}, writes: map[string]int{}, jobs: map[string]int{}}
	var rigs []*rig
	for _, client := range clients {
		rigs = append(rigs, newRig(t, c, namespace, client, client.driver(t)))
	}
	var faulty, workers sync.WaitGroup
	in := func(group *sync.WaitGroup, r rig, steps func(*rig)) { // each goroutine has its own failure
		group.Go(func() {
			if failure := r.play(steps); failure != "" {
				t.Errorf("%s\n%s", failure, r.report())
			}
		})
	}
	faults, endFaults := context.WithCancel(t.Context())
	working, endWork := context.WithCancel(t.Context())
	defer workers.Wait()
	defer endWork()
	for i, r := range rigs {
		in(&faulty, *r, func(r *rig) { seen.contend(faults, r, clients[i].name) })
		in(&workers, *r, func(r *rig) { seen.work(working, r, clients[i].name) })
	}
	in(&workers, *rigs[0], func(r *rig) {
		for event, err := range r.root.Watch(working, "fenced", conclave.FromRevision(1)) {
			r.require(err == nil || working.Err() != nil, "%v", err)
			seen.note(func() { seen.written = append(seen.written, event) })
		}
	})
	in(&faulty, *rigs[0], func(r *rig) {
		for pause.For(faults, 50*time.Millisecond) {
			id := r.enqueue(conclave.WithMaxAttempts(100), conclave.WithBackoff(time.Millisecond, time.Millisecond))
			seen.note(func() { seen.enqueued = append(seen.enqueued, id) })
		}
	})
	in(&faulty, *rigs[0], func(r *rig) {
		for pause.For(faults, 300*time.Millisecond+rand.N(300*time.Millisecond)) {
			_, _ = r.root.BreakMutex(faults, "m", "test", "") // it may be free
		}
	})
	in(&faulty, *rigs[0], func(r *rig) {
		defer endFaults()
		for _, cutOff := range rigs {
			r.elapse(2 * time.Second)
			killLeader(r, nodes)
			r.elapse(time.Second)
			cutOff.Freeze()
			r.elapse(ttl + time.Second)
			cutOff.Reset()
		}
		r.elapse(2 * time.Second)
	})
	faulty.Wait()

	if failure := rigs[0].play(func(r *rig) {
		for _, id := range seen.enqueued {
			r.jobIn(id, conclave.JobDone)
		}
		endWork()
		workers.Wait()
		r.require(len(seen.started) == len(seen.enqueued), "%d jobs are done, but handlers ran for %d", len(seen.enqueued), len(seen.started))
		slices.Sort(seen.tokens)
		for _, event := range seen.written {
			if event.Revision == 0 {
				continue // the end of the watch
			}
			token, err := strconv.ParseInt(event.KV.String(), 10, 64)
			r.must(err)
			// A token is the revision of its grant.
			next, _ := slices.BinarySearch(seen.tokens, token+1)
			r.require(next == len(seen.tokens) || seen.tokens[next] > int64(event.Revision), "a write with token %d was accepted at revision %d, after the next grant", token, event.Revision)
		}
		for _, client := range clients {
			r.require(seen.writes[client.name] >= 10 && seen.jobs[client.name] >= 10, "%s did too little: writes %v, jobs %v", client.name, seen.writes, seen.jobs)
		}
		r.require(seen.rejected >= 10 && len(seen.written) >= 40, "only %d writes were rejected and %d checked", seen.rejected, len(seen.written))
	}); failure != "" {
		t.Error(failure)
	}
	t.Logf("%d holds, writes %v, %d rejected; %d jobs, started %v", len(seen.tokens), seen.writes, seen.rejected, len(seen.enqueued), seen.jobs)
}
