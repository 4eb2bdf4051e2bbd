package released

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// The three nodes of each release crash under load, one after the other, and start with this binary. Each
// replays another part of the log, and a fourth node replays all of it.
//
// Promises U1, S4.
func TestCrashedClusterOpens(t *testing.T) {
	testtier.Full(t)
	eachRelease(t, func(t *testing.T, release string) {
		old, now := launch.Release(t, release), launch.Conclave.Path(t)
		all := newCluster(t, 4)
		c := &cluster{t, all.nodes[:3], all.urls[:3]}
		founders, _, _ := strings.Cut(all.nodes[0].InitialCluster, ",n4=")
		for _, node := range c.nodes {
			node.InitialCluster = founders
		}
		c.restartAll(old)
		c.populate(old)
		before := c.record(old, looks)
		newWorkload(c.client(0)).run(release)
		testkit.Must(t, c.nodes[2].Restart()) // only this node has flushed its state

		load := c.startLoad()
		for _, node := range c.nodes[:2] {
			load.await(100)
			node.Kill()
		}
		c.nodes[2].Kill()
		writes := load.stop()

		c.restartAll(now)
		c.unchanged(before, c.record(now, looks))
		c.client(0).wantWrites(writes)
		c.client(0).compareHashes("after the start")

		c.must(now, "member", "add", "n4", "--peer-urls", all.nodes[3].PeerURL)
		all.spawn(3, now, "--initial-cluster-state=existing")
		all.ready(3)
		testkit.Until(c, launch.Patience, "n4 to vote", func() bool { return !strings.Contains(c.must(now, "member", "list"), "joining") })
		all.client(3).compareHashes("with a fourth node")

		c.wantOutput(c.must(now, "upgrade", "finalize"), "a rollback is not possible")
		newWorkload(all.client(3)).run(launch.LastRelease())
		all.client(3).wantWrites(writes)
		all.client(3).compareHashes("after the finalization")
	})
}

// acknowledged is a transaction that has put a key and enqueued a job with the key as its body.
type acknowledged struct{ key, revision, job string }

// load has a writer for each node.
type load struct {
	*cluster
	cancel  func()
	writers sync.WaitGroup
	count   atomic.Int64
	writes  [][]acknowledged // by writer
}

func (c *cluster) startLoad() *load {
	ctx, cancel := context.WithCancel(c.Context())
	l := &load{cluster: c, cancel: cancel, writes: make([][]acknowledged, len(c.urls))}
	for i, url := range c.urls {
		l.writers.Go(func() {
			client := &http.Client{Transport: &http.Transport{}}
			defer client.CloseIdleConnections()
			for n := 0; ctx.Err() == nil; n++ {
				write, err := writeOnce(ctx, client, url, fmt.Sprintf("load/%d/%d", i, n))
				if err != nil {
					return // its node is down
				}
				if write.revision != "" {
					l.writes[i] = append(l.writes[i], write)
					l.count.Add(1)
				}
			}
		})
	}
	c.Cleanup(func() { l.stop() })
	return l
}

// writeOnce returns a write without a revision if the node responds with an error.
func writeOnce(ctx context.Context, client *http.Client, url, key string) (acknowledged, error) {
	body := fmt.Sprintf(`{"success":[{"put":{"key":%q,"value":{"text":%[1]q}}},{"enqueue":{"queue":"load","body":{"text":%[1]q}}}]}`, key)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/conclave.v1.KVService/Txn", strings.NewReader(body))
	if err != nil {
		return acknowledged{}, err
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := client.Do(req)
	if err != nil {
		return acknowledged{}, err
	}
	defer res.Body.Close()
	var r response
	if err := json.NewDecoder(res.Body).Decode(&r); err != nil || res.StatusCode != http.StatusOK {
		return acknowledged{}, err
	}
	return acknowledged{key, r.text("revision"), r.list("responses")[1].object("enqueue").text("jobId")}, nil
}

// await waits for a number of further acknowledged writes.
func (l *load) await(writes int64) {
	target := l.count.Load() + writes
	testkit.Until(l, launch.Patience, "acknowledged writes", func() bool { return l.count.Load() >= target })
}

// stop ends the writers, and returns what was acknowledged.
func (l *load) stop() []acknowledged {
	l.cancel()
	l.writers.Wait()
	var all []acknowledged
	for _, writes := range l.writes {
		all = append(all, writes...)
	}
	return all
}

// wantWrites checks that each key has its acknowledged revision, and each job its ID.
func (c *client) wantWrites(writes []acknowledged) {
	c.Helper()
	for _, w := range writes {
		kv := c.ok("KVService/Get", `"key":%q`, w.key).object("kv")
		job := c.ok("QueueService/GetJob", `"queue":"load","jobId":%q`, w.job).object("job")
		if kv.text("modRevision") != w.revision || kv.object("value").text("text") != w.key || job.object("body").text("text") != w.key {
			c.Fatalf("the write %+v left the key %v and the job %v", w, kv, job)
		}
	}
}
