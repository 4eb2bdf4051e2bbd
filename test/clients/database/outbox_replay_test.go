package database

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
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
	"github.com/conclavehq/conclave/test/rig/profile"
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

var relayOnce = []string{"outbox", "relay", "--name=billing", "--once"}

func replaySince(ago time.Duration) []string {
	return []string{"outbox", "replay", "--since", time.Now().Add(-ago).Format(time.RFC3339)}
}

// loseEverything removes the jobs and the relay's keys, as the restore of an empty backup does, and rebinds the table.
func (p *postbox) loseEverything() {
	var key string
	testkit.Must(p, p.db.QueryRow("SELECT relay_key FROM conclave_outbox_relay WHERE id = 1").Scan(&key))
	testkit.Value(p.cluster.Root.Delete(p.Context(), key, conclave.WithPrefix()))(p)
	testkit.Value(p.cluster.Root.Queue(p.queue).Purge(p.Context(), ""))(p)
	p.says(0, "relayed 0 rows", append(relayOnce, "--rebind")...)
}

// Guarantee Q26.
func outboxReplay(p *postbox) {
	replay := replaySince(time.Hour)
	p.db.exec(p, "DROP TABLE conclave_outbox_relayed")
	p.says(1, "conclave outbox tables --create", relayOnce...)
	p.says(1, "needs a relay that keeps them", replay...)
	p.says(2, "--since", "outbox", "replay")
	p.says(0, "exist", "outbox", "tables", "--create")
	p.says(1, "rows may be missing", strings.Fields(manual.Blocks(p, outboxPage, "Replay jobs after a restore", 1)[0])[1:]...)

	p.add("old")
	p.says(0, "relayed 1 row", relayOnce...)
	p.age(2)
	recent := append(numbered(1200), strings.Repeat("large", 10<<10))
	p.add(recent...)
	p.says(0, "relayed 1201 rows", relayOnce...)
	first := p.keys()[1:]
	if len(slices.Compact(slices.Sorted(slices.Values(first)))) != len(first) {
		p.Error("two rows have one key")
	}
	for range 2 { // the second restore loses the first replay
		p.loseEverything()
		p.says(0, "added 1201 rows", replay...)
		p.says(0, "added 0 rows", replay...)
		p.says(0, "relayed 1201 rows", relayOnce...)
		p.says(0, "added 1201 rows", replay...)
		p.says(0, "relayed 1201 rows", relayOnce...)
		if p.want(recent...); !slices.Equal(p.keys(), first) {
			p.Errorf("the replayed jobs have the keys %q, and had %q", p.keys()[:2], first[:2])
		}
	}

	p.age(71)
	p.startRelay("--name=billing")
	if !testkit.Poll(launch.Patience, func() bool { return p.db.number(p, "SELECT count(*) FROM conclave_outbox_relayed") == 1201 }) {
		p.Error("the relay has not pruned exactly the row that has expired")
	}
	if !testkit.Poll(launch.Patience, func() bool {
		return p.db.number(p, "SELECT count(*) FROM conclave_outbox_relay WHERE id = 3 AND relay_key <> '0'") == 1
	}) {
		p.Error("the relay has not recorded that it has pruned")
	}
	p.says(1, "rows may be missing", replaySince(74*time.Hour)...)
}

func TestReplayReportsARelayThatKeptNothing(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		p.add("kept")
		p.says(0, "relayed 1 row", relayOnce...)
		p.age(2)
		p.says(0, "added 0 rows", replaySince(time.Hour)...)
		p.add("lost")
		p.says(0, "relayed 1 row", append(relayOnce, "--keep=0")...)
		p.says(1, "rows may be missing", replaySince(time.Hour)...)
	})
}

// Guarantee Q26: a replay adds each job that the rows once added, and the last one can be canceled by its ID.
func TestReplayWithDeduplicationIDs(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		q := p.cluster.Root.Queue(p.queue)
		add := func(body, field string) {
			p.db.exec(p, `INSERT INTO conclave_outbox (queue, body, options) VALUES ('`+p.queue+`', '`+body+`', '{"`+field+`":"d","headers":{"a":"ü"}}')`)
			p.says(0, "relayed 1 row", relayOnce...)
		}
		testkit.Value(q.Enqueue(p.Context(), []byte("first"), conclave.WithDedup("d")))(p)
		add("first", "dedupId") // a duplicate of a job without a row
		keys := p.keys()
		testkit.Value(q.CancelByDedup(p.Context(), "d", ""))(p)
		add("second", "dedup_id")
		add("duplicate", "dedupId")
		keys = append(keys, p.keys()...)

		p.loseEverything()
		// The restored cluster has an earlier job with that ID.
		testkit.Value(q.Enqueue(p.Context(), []byte("restored"), conclave.WithDedup("d")))(p)
		p.says(0, "added 3 rows", replaySince(time.Hour)...)
		p.says(0, "relayed 3 rows", relayOnce...)
		if p.want("restored", "first", "second"); !slices.Equal(p.keys()[1:], keys) {
			p.Errorf("the replayed jobs have the keys %q, and had %q", p.keys()[1:], keys)
		}
		if job := testkit.Value(q.GetByDedup(p.Context(), "d"))(p); string(job.Body) != "second" || job.Headers["a"] != "ü" {
			p.Errorf("the deduplication ID selects %+v", job)
		}
	})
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

func TestRelayFillsAQuotaAndNamesItsMarks(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		name := unique()
		// The quota is far above the error of the size's estimate, which includes blocks that other tests share.
		testkit.Value(p.cluster.Root.CreateNamespaceWith(p.Context(), name, conclave.NamespaceOptions{MaxBytes: 1 << 20}))(p)
		client := testkit.Value(p.cluster.Dial(p.Context(), profile.ClientPort, profile.Root(), conclave.WithNamespace(name)))(p)
		defer client.Close()
		testkit.Until(p, launch.Patience, "the quota, which the leader learns after a pause", func() bool {
			never := client.Txn().If(conclave.ModRevision("absent").Equal(1))
			job := conclave.OpEnqueue("q", make([]byte, 250<<10))
			_, err := never.Then(job, job, job, job).Commit(p.Context())
			return errors.Is(err, conclave.ErrQuotaExceeded)
		})
		p.db.exec(p, `INSERT INTO conclave_outbox (queue, body, options) VALUES ('q', 'x', '{"dedupByKey":true}')`)
		p.says(0, "relayed 1 row", append(relayOnce, "-n", name)...)
		for range 30 { // twice the quota
			body := make([]byte, 50<<10)
			testkit.Value(rand.Read(body))(p)
			p.add(base64.StdEncoding.EncodeToString(body))
		}
		p.says(3, "the marks of replayed rows (1)", append(relayOnce, "-n", name)...)
		if left := p.db.number(p, "SELECT count(*) FROM conclave_outbox"); left == 0 || left > 25 {
			p.Errorf("%d of 30 rows are left", left)
		}
	})
}

func TestRelayNeedsTheRightToRecordAGap(t *testing.T) {
	t.Parallel()
	p, user := newPostbox(t, newSchema(t, postgres), sharedCluster(t)), unique()
	p.db.exec(t, fmt.Sprintf("CREATE ROLE %[1]s LOGIN; GRANT ALL ON conclave_outbox, conclave_outbox_relayed TO %[1]s; GRANT SELECT, INSERT ON conclave_outbox_relay TO %[1]s", user))
	once := []string{"outbox", "relay", "--once", "--database-url=" + strings.Replace(p.databaseURL(), "postgres@", user+"@", 1)}
	p.add("row")
	p.says(1, "GRANT SELECT, INSERT, UPDATE ON conclave_outbox_relay TO", once...)
	p.db.exec(t, "GRANT UPDATE ON conclave_outbox_relay TO "+user)
	p.says(0, "relayed 1 row", once...)
}
