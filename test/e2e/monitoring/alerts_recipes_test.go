package monitoring

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/api/relays"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// inBackground runs a call that waits until the test ends.
func inBackground(t *testing.T, wait func(ctx context.Context)) {
	ended := make(chan struct{})
	go func() { defer close(ended); wait(t.Context()) }()
	t.Cleanup(func() { <-ended })
}

// reportOutbox writes the keys of an outbox with a relay for each report. test/clients/database has real relays.
func reportOutbox(t *testing.T, c *conclave.Client, name string, reports ...relays.Report) {
	key := relays.Prefix + name + "/" + rand.Text() + relays.Status
	testkit.Value(c.Put(t.Context(), key, ""))(t)
	for _, report := range reports {
		testkit.Value(c.Put(t.Context(), key+"/"+rand.Text(), string(testkit.Value(json.Marshal(report))(t))))(t)
	}
}

// A cluster with a normal workload has no alert. Each failure of a recipe then fires its alert, and every
// query of the dashboard returns data.
func TestRecipeAlerts(t *testing.T) {
	t.Parallel()
	c, ctx := profile.ForTest(t, profile.Config{}), t.Context()
	session := func() *conclave.Session {
		return testkit.Value(c.Root.NewSession(ctx, conclave.WithTTL(time.Minute)))(t)
	}
	holder, leaving := session(), session()
	testkit.Value(holder.Mutex("ledger").Lock(ctx))(t)
	testkit.Value(leaving.Election("scheduler").Campaign(ctx, "a"))(t)
	testkit.Value(leaving.Register(ctx, conclave.Instance{Service: "web", ID: "1", Address: "127.0.0.1:1"}))(t)
	testkit.Value(c.Root.Queue("emails").Enqueue(ctx, nil))(t)
	job := testkit.Value(holder.Worker("emails").Claim(ctx, 1))(t)[0]
	testkit.Value(c.Root.Schedule("later").Create(ctx, conclave.Schedule{Cron: "@every 1d", Queue: "emails"}))(t)
	testkit.Value(c.Root.GrantLease(ctx, conclave.WithTTL(time.Minute)))(t)
	testkit.Value(c.Root.SetQuota(ctx, "default", conclave.QuotaChange{MaxBytes: new(int64(1 << 30))}))(t)
	reportOutbox(t, c.Root, "healthy", relays.Report{Backlog: 3}, relays.Report{Error: "one of two fails"})
	p := startPrometheus(t, c)
	p.await(`conclave_queue_workers{name="emails"} == 1 and on () conclave_service_instances{name="web"} == 1`)
	p.wantNoAlerts()

	testkit.Must(t, job.Bury(ctx, "bad address"))
	reportOutbox(t, c.Root, "gone")
	reportOutbox(t, c.Root, "slow", relays.Report{Backlog: 9, Rejected: 1, OldestSeconds: 90})
	testkit.Value(c.Root.Queue("exports").Enqueue(ctx, nil))(t)
	for _, queue := range []string{"thumbnails", "thumbnails", "paused"} {
		testkit.Value(c.Root.Queue(queue).Enqueue(ctx, nil))(t)
	}
	testkit.Value(holder.Worker("thumbnails").Claim(ctx, 1))(t)
	testkit.Must(t, c.Root.Queue("paused").Pause(ctx, "", 0))
	waiter := session().Mutex("ledger")
	inBackground(t, func(ctx context.Context) { _, _ = waiter.Lock(ctx) })
	testkit.Must(t, leaving.Close(ctx))
	for range 11 {
		crashing := testkit.Value(c.Root.NewSession(ctx, conclave.WithTTL(3*time.Second)))(t)
		testkit.Value(crashing.Semaphore("slots", 11).Lock(ctx))(t)
		crashing.Detach()
	}
	testkit.Must(t, c.Root.ConfirmBackup(ctx, conclave.StoredBackup{All: true, Made: time.Now().Add(-27 * time.Hour)}))
	testkit.Value(c.Root.Schedule("later").Run(ctx))(t)
	etcd := etcdClient(t, c, c.Nodes[0], profile.EtcdPort)
	testkit.Value(etcd.Put(ctx, "k", "v"))(t)

	p.fires("ConclaveDeadJobs", `ns="default"`, `name="emails"`)
	p.fires("ConclaveQueueUnattended", `name="exports"`)
	p.fires("ConclaveQueueBacklog", `name="exports"`)
	p.fires("ConclaveQueueStalled", `name="thumbnails"`)
	p.fires("ConclaveQueuePaused", `name="paused"`)
	p.fires("ConclaveOutboxStopped", `name="gone"`)
	p.fires("ConclaveOutboxBehind", `name="slow"`)
	p.fires("ConclaveOutboxRejectedRows", `name="slow"`)
	p.await(`conclave_outbox_backlog_rows{name="slow"} == 9`)
	if found := testkit.Value(c.Root.Overview(ctx))(t).Findings; !slices.ContainsFunc(found, func(f conclave.Finding) bool { return f.Kind == "relay_behind" }) {
		t.Errorf("no relay is behind: %+v", found)
	}
	p.await(`count(ALERTS{name="paused"}) == 1`)
	p.fires("ConclaveLockStuck", `ns="default"`)
	p.fires("ConclaveElectionLeaderless", `name="scheduler"`)
	p.fires("ConclaveServiceUnavailable", `name="web"`)
	p.fires("ConclaveHoldsLost", `kind="lock"`)
	p.fires("ConclaveSessionsExpire")
	p.fires("ConclaveBackupOverdue")
	p.await(`count(conclave_sessions_expired_total == 11) == 3 and on () count(conclave_holds_lost_total == 11) == 3`)

	testkit.Value(etcd.Put(ctx, "k", "v"))(t) // a rate needs two samples
	for _, query := range dashboardQueries(t) {
		p.await(query)
	}
}

// dashboardQueries returns the queries of the dashboard's panels and variables, as Grafana would send them.
func dashboardQueries(t *testing.T) (queries []string) {
	var dashboard struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct{ Targets []struct{ Expr string } }
	}
	testkit.Must(t, json.Unmarshal([]byte(readFile(t, "../../../deploy/monitoring/dashboard.json")), &dashboard))
	variables := strings.NewReplacer("$job", "conclave", "$ns", "default", "$__rate_interval", "1m")
	for _, variable := range dashboard.Templating.List {
		for _, selector := range submatches(`^label_values\((.*), \w+\)$`, variable.Query) {
			queries = append(queries, variables.Replace(selector))
		}
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, variables.Replace(target.Expr))
		}
	}
	if len(queries) < len(dashboard.Panels) {
		t.Fatalf("%d panels have only %d queries", len(dashboard.Panels), len(queries))
	}
	return queries
}
