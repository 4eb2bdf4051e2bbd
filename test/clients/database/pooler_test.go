package database

import (
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// startPooler starts PgBouncer in transaction mode, with one server connection, and returns the source of a database.
func startPooler(t *testing.T, database string) string { return startPoolerOfSize(t, database, 1) }

func startPoolerOfSize(t *testing.T, database string, size int) string {
	const program = "/usr/sbin/pgbouncer"
	if _, err := os.Stat(program); err != nil {
		unavailable(t, err)
	}
	address := launch.Addresses(1)[0]
	host, port, _ := net.SplitHostPort(address)
	settings := filepath.Join(postgres.dir, database+".ini")
	testkit.Must(t, os.WriteFile(settings, fmt.Appendf(nil, `[databases]
%s = host=127.0.0.1 port=%d user=postgres
[pgbouncer]
listen_addr = %s
listen_port = %s
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = %d
`, database, postgres.port, host, port, size), 0o644))
	credential, err := postgres.credential()
	testkit.Must(t, err)
	cmd := exec.Command(program, settings)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: credential, Pdeathsig: syscall.SIGKILL}
	process, err := launch.Start(cmd)
	testkit.Must(t, err)
	t.Cleanup(func() { process.Kill() })
	if !testkit.Poll(launch.Patience, func() bool { return strings.Contains(process.Tail(), "process up") }) {
		t.Fatalf("PgBouncer did not start:\n%s", process.Tail())
	}
	return fmt.Sprintf("postgres://postgres@%s/%s?sslmode=disable", address, database)
}

// Successive relays share a server connection of the pooler, and so its prepared statements.
func TestRelayBehindAPooler(t *testing.T) {
	t.Parallel()
	p := newPostbox(t, newInvoices(t, postgres).db, sharedCluster(t))
	source := startPooler(t, p.db.database)
	for _, body := range []string{"first", "second"} {
		relay := p.startExampleAt(source)
		p.add(body)
		p.awaitRows(0)
		relay.Kill()
	}
	p.want("first", "second")

	var failure error
	for range 2 { // the first is rejected for its name, after it has prepared its statements
		db, err := sql.Open("pgx", source)
		testkit.Must(t, err)
		failure = p.outbox(db).Relay(t.Context(), p.client(), "test")
		testkit.Must(t, db.Close())
	}
	if failure == nil || !strings.Contains(failure.Error(), "default_query_exec_mode=exec") {
		t.Errorf("a relay with prepared statements: %v", failure)
	}
}
