package database

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

func (p *postbox) keys() (keys []string) {
	for _, job := range p.jobs(p.cluster.Root.Queue(p.queue), conclave.JobReady) {
		keys = append(keys, job.Key)
	}
	return keys
}

// age makes the kept rows older.
func (p *postbox) age(hours int) {
	p.db.exec(p, fmt.Sprintf("UPDATE conclave_outbox_relayed SET relayed_at = relayed_at - INTERVAL '%d' HOUR", hours))
}

func TestOutboxReplay(t *testing.T) { eachPostbox(t, outboxReplay) }

func outboxReplay(p *postbox) {
	blocks := manual.Blocks(p, outboxPage, "Replay jobs after a restore", 2)
	once := append(strings.Fields(blocks[0])[1:], "--once")
	replay := []string{"outbox", "replay", "--since", time.Now().Add(-time.Hour).Format(time.RFC3339)}
	p.says(1, "conclave outbox tables --create", once...)
	p.says(1, "needs a relay that keeps them", replay...)
	p.says(2, "--since", "outbox", "replay")
	p.says(0, "exist", "outbox", "tables", "--create")
	p.says(0, "rows may be missing", strings.Fields(blocks[1])[1:]...)

	p.add("old")
	p.says(0, "relayed 1 row", once...)
	p.age(2)
	recent := append(numbered(1200), strings.Repeat("large", 10<<10))
	p.add(recent...)
	p.says(0, "relayed 1201 rows", once...)
	first := p.keys()[1:]
	if out := p.says(0, "added 1201 rows", replay...); strings.Contains(out, "missing") {
		p.Errorf("the replay is complete, but says: %s", out)
	}
	p.says(0, "relayed 1201 rows", once...)
	p.want(slices.Concat([]string{"old"}, recent, recent)...)
	if again := p.keys()[1+len(first):]; !slices.Equal(again, first) || len(slices.Compact(slices.Sorted(slices.Values(first)))) != len(first) {
		p.Errorf("the replayed jobs have the keys %q, and had %q", again[:2], first[:2])
	}

	// Two replays put a row into one batch twice.
	p.age(2)
	p.add("twice")
	p.says(0, "relayed 1 row", once...)
	p.says(0, "added 1 row", replay...)
	p.says(0, "added 1 row", replay...)
	p.says(0, "relayed 2 rows", once...)

	// No replayed row is dropped for its deduplication ID, in either spelling.
	for _, field := range []string{"dedupId", "dedup_id"} {
		p.db.exec(p, `INSERT INTO conclave_outbox (queue, body, options) VALUES ('`+p.queue+`', 'sync', '{"`+field+`":"d","headers":{"a":"ü"}}')`)
	}
	p.says(0, "state=ready", once...)
	before := len(p.keys())
	p.says(0, "added 3 rows", replay...)
	p.says(0, "relayed 3 rows", once...)
	if jobs := p.jobs(p.cluster.Root.Queue(p.queue), conclave.JobReady)[before:]; len(jobs) != 3 || jobs[2].Headers["a"] != "ü" {
		p.Errorf("the replay has added %+v", jobs)
	}

	p.age(71)
	p.startRelay("--name=billing", "--keep=72h")
	if !testkit.Poll(launch.Patience, func() bool { return p.db.number(p, "SELECT count(*) FROM conclave_outbox_relayed") == 3 }) {
		p.Error("the relay has not pruned exactly the rows that have expired")
	}
}

// Promise R9. PostgreSQL makes a deletion visible when its wait for the standby is canceled.
func relayFailsOverToASynchronousStandby(t *testing.T) {
	t.Parallel()
	primary := postgres.another(t, postgres.commands)
	p := newPostbox(t, newSchema(t, primary), sharedCluster(t))
	standby := p.startStandby()
	await := func(query string) {
		t.Helper()
		if !testkit.Poll(launch.Patience, func() bool { return p.db.number(t, query) == 1 }) {
			t.Fatalf("no row for: %s", query)
		}
	}
	url := fmt.Sprintf("--database-url=postgres://postgres@127.0.0.1:%d,127.0.0.1:%d/%s", primary.port, standby.port, p.db.database)
	relay := p.startRelay(url)
	testkit.Must(t, relay.Signal(syscall.SIGSTOP))
	p.db.exec(t, "ALTER SYSTEM SET synchronous_standby_names = '*'")
	p.db.exec(t, "SELECT pg_reload_conf()")
	await("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'")
	p.add(numbered(150)...)
	replica := testkit.Value(standby.open(p.db.database))(t)
	defer replica.Close()
	testkit.Value(replica.Exec("ALTER SYSTEM SET primary_conninfo = ''"))(t)
	testkit.Value(replica.Exec("SELECT pg_reload_conf()"))(t)
	await("SELECT 1 - count(*) FROM pg_stat_replication")

	testkit.Must(t, relay.Signal(syscall.SIGCONT))
	await("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
	p.awaitOutput(relay, "will retry")
	await("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
	testkit.Value(primary.process.End(os.Interrupt))(t)
	primary.process, p.db.DB = nil, replica
	p.db.exec(t, "SELECT pg_promote()")
	p.awaitRows(0)
	p.want(numbered(150)...)
}
