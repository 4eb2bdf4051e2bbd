package database

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// The example's worker loses no attempt when the database drops its connections.
func TestDjangoWorker(t *testing.T) {
	t.Parallel()
	if err := run(exec.Command("python3", "-c", "import django, psycopg")); err != nil {
		unavailable(t, err)
	}
	const jobs, concurrency = 20, 4
	const connections = "FROM pg_stat_activity WHERE application_name = 'django' AND datname = current_database()"
	ctx, cluster, db, namespace := t.Context(), sharedCluster(t), newSchema(t, postgres), unique()
	db.exec(t, fmt.Sprintf("CREATE TABLE invoices AS SELECT id, 'new'::text AS state FROM generate_series(1, %d) AS id", 2*jobs))
	_, err := cluster.Root.CreateNamespace(ctx, namespace)
	testkit.Must(t, err)
	client, err := cluster.Dial(ctx, profile.ClientPort, profile.Root(), conclave.WithNamespace(namespace))
	testkit.Must(t, err)
	defer func() { testkit.Must(t, client.Close()) }()
	cmd := exec.Command("python3", "-B", filepath.Join(manual.Root(t), "clients/python/examples/django_worker.py"))
	cmd.Env = append(append(launch.Environment(), environment(t, cluster, profile.Work)...), "CONCLAVE_NAMESPACE="+namespace,
		"PGHOST=127.0.0.1", fmt.Sprint("PGPORT=", postgres.port), "PGUSER=postgres", "PGDATABASE="+db.database, "PGAPPNAME=django")
	worker, err := launch.Start(cmd)
	testkit.Must(t, err)
	defer worker.Kill()

	for done := int64(jobs); done <= 2*jobs; done += jobs {
		for id := done - jobs + 1; id <= done; id++ {
			_, err := client.Queue("invoices").Enqueue(ctx, fmt.Append(nil, id), conclave.WithMaxAttempts(1))
			testkit.Must(t, err)
		}
		if !testkit.Poll(launch.Patience, func() bool { return db.number(t, "SELECT count(*) FROM invoices WHERE state = 'sent'") == done }) {
			t.Fatalf("jobs have failed:\n%s", worker.Tail())
		}
		if n := db.number(t, "SELECT count(pg_terminate_backend(pid, 10000)) "+connections); n < 1 || n > concurrency {
			t.Errorf("%d connections, want 1 to %d", n, concurrency)
		}
	}
}
