package database

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// databaseURL is the database as the CLI takes it.
func (p *postbox) databaseURL() string {
	return fmt.Sprintf(pick(p.db.server, "postgres://postgres", "mysql://root")+"@127.0.0.1:%d/%s", p.db.port, p.db.database)
}

// conclave returns a command of the CLI, for a relay's user.
func (p *postbox) conclave(args ...string) *exec.Cmd {
	cmd := exec.Command(conclaveBinary(p), args...)
	cmd.Env = append(append(launch.Environment(), environment(p, p.cluster, relayTasks...)...), "DATABASE_URL="+p.databaseURL())
	return cmd
}

// says requires an exit code and a text in the output, which it returns.
func (p *postbox) says(code int, text string, args ...string) string {
	p.Helper()
	cmd := p.conclave(args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
		p.Fatalf("%q: want exit code %d and %q, got %v:\n%s", args, code, text, err, out)
	}
	return string(out)
}

// startRelay runs the command, with the name of the database.
func (p *postbox) startRelay(flags ...string) *launch.Process {
	p.Helper()
	process, err := launch.Start(p.conclave(append([]string{"outbox", "relay", "--name", p.db.database}, flags...)...))
	testkit.Must(p, err)
	p.Cleanup(func() {
		if process.Kill(); p.Failed() {
			p.Log(process.Tail())
		}
	})
	p.awaitOutput(process, "the relay has started")
	return process
}

func (p *postbox) awaitOutput(process *launch.Process, text string) {
	p.Helper()
	testkit.Poll(launch.Patience, func() bool { return !process.Runs() || strings.Contains(process.Output(), text) })
	if !strings.Contains(process.Output(), text) {
		p.Fatalf("the relay has not logged %q", text)
	}
}

// awaitFindings waits until these are the kinds of the findings about startRelay's outbox.
func (p *postbox) awaitFindings(want string) {
	p.Helper()
	var got string
	if !testkit.Poll(launch.Patience, func() bool {
		overview, err := p.cluster.Root.Overview(p.Context())
		testkit.Must(p, err)
		got = ""
		for _, f := range overview.Findings {
			if strings.HasPrefix(f.Resource.Name, "outbox/"+p.db.database+"/") {
				got += f.Kind
			}
		}
		return got == want
	}) {
		p.Fatalf("the findings are %q, want %q", got, want)
	}
}

func TestRelayCommand(t *testing.T) { eachPostbox(t, relayCommand) }

func relayCommand(p *postbox) {
	once := []string{"outbox", "relay", "--once"}
	p.db.exec(p, "DROP TABLE conclave_outbox, conclave_outbox_relay, conclave_outbox_relayed, conclave_fence")
	p.says(1, "conclave outbox tables --create", once...)
	printed := strings.NewReplacer(" IF NOT EXISTS", "", "\n\n", "\n").Replace(p.says(0, "", "outbox", "tables"))
	i := pick(p.db.server, 0, 1)
	if want := manual.Blocks(p, outboxPage, "Create the tables", 2)[i] + manual.Blocks(p, page, "Create the table", 2)[i]; printed != want {
		p.Errorf("the command prints\n%s\nand the manual has\n%s", printed, want)
	}
	p.says(0, "exist", "outbox", "tables", "--create")
	p.add(numbered(250)...)
	p.says(0, "exist", "outbox", "tables", "--create")
	p.says(0, "relayed 250 rows", once...)
	p.says(0, "relayed 0 rows", once...)
	p.want(numbered(250)...)
	p.says(1, "belongs to other relays", append(once, "--name=other", "--rebind")...)

	for range 2 {
		p.db.exec(p, `INSERT INTO conclave_outbox (queue, body, options) VALUES ('`+p.queue+`', 'one', '{"dedupId":"d"}')`)
	}
	p.says(0, "state=ready", once...)
	p.db.exec(p, `INSERT INTO conclave_outbox (queue, body, options) VALUES ('q', '', '{"priorty":1}')`)
	p.add("valid")
	p.says(1, "priorty", once...)
	p.want(append(numbered(250), "one", "valid")...)
}

func TestRelayTakesTheURLOfAnApplication(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		relay := func(code int, text, source string) {
			p.Helper()
			p.says(code, text, "outbox", "relay", "--once", "--database-url="+source)
		}
		source := p.databaseURL() + "?"
		for _, query := range pick(p.db.server, []string{
			"schema=public&connection_limit=5&pool_timeout=2&sslaccept=accept_invalid_certs", "pool=5&encoding=unicode&pool_max_conns=3",
			"keepalives=1&keepalives_idle=30&gssencmode=disable", "ssl=prefer", "ssl=false", "statement_timeout=60000&currentSchema=public",
		}, []string{"connection_limit=5&charset=utf8mb4&parseTime=true"}) {
			p.add(query)
			relay(0, "relayed 1 row", source+query)
		}
		relay(0, "relayed 0 rows", "jdbc:"+source)
		// The server has no TLS.
		for _, query := range pick(p.db.server, []string{"sslmode=no-verify", "ssl=require", "sslaccept=strict&sslmode=prefer"}, []string{"sslaccept=strict"}) {
			relay(1, "TLS", source+query)
		}
		if p.db.server != postgres {
			return
		}
		relay(1, `"gssencmode"; remove it`, source+"gssencmode=require")
		relay(0, "relayed 0 rows", startPooler(p.TB.(*testing.T), p.db.database)+"&schema=public&pgbouncer=true")
		p.db.exec(p, `CREATE SCHEMA "Public2"`)
		p.says(0, "exist", "outbox", "tables", "--create", "--database-url="+source+"schema=Public2")
		p.db.exec(p, `INSERT INTO "Public2".conclave_outbox (queue, body) VALUES ('`+p.queue+`', '')`)
		relay(0, "relayed 1 row", source+"schema=Public2")
	})
}

func TestRelayRejectsRowLevelSecurity(t *testing.T) {
	t.Parallel()
	p, user := newPostbox(t, newSchema(t, postgres), sharedCluster(t)), unique()
	p.db.exec(t, fmt.Sprintf("CREATE ROLE %[1]s LOGIN; GRANT ALL ON conclave_outbox, conclave_outbox_relay, conclave_outbox_relayed TO %[1]s", user))
	once := []string{"outbox", "relay", "--once", "--database-url=" + strings.Replace(p.databaseURL(), "postgres@", user+"@", 1)}
	p.add("hidden")
	for _, change := range []string{
		"ALTER TABLE conclave_outbox ENABLE ROW LEVEL SECURITY",
		"CREATE POLICY tenant ON conclave_outbox USING (queue = 'other')",
		"CREATE POLICY stranger ON conclave_outbox TO postgres USING (true)",
	} {
		p.db.exec(t, change)
		p.says(1, "row-level security", once...)
	}
	p.db.exec(t, "CREATE POLICY relay ON conclave_outbox TO "+user+" USING (true)")
	p.says(0, "relayed 1 row", once...)
	p.db.exec(t, "CREATE POLICY narrow ON conclave_outbox AS RESTRICTIVE USING (queue = 'other')")
	p.says(1, "row-level security", once...)
}

func TestRelayFindings(t *testing.T) {
	t.Parallel()
	// The stopped relays of other tests would fill the shared cluster's list of findings.
	p := newPostbox(t, newSchema(t, postgres), profile.ForTest(t, profile.Config{Binary: conclaveBinary(t)}))
	name := p.db.database
	p.db.exec(t, `INSERT INTO conclave_outbox (queue, body, options) VALUES ('q', '', 'not JSON')`)
	relay := p.startRelay()
	p.awaitFindings("rejected_rows")
	p.says(0, name+": 1 relay, 0 waiting rows, 1 rejected", "outbox", "list")
	p.says(1, "stop it first", "outbox", "forget", name)

	p.db.exec(t, "DELETE FROM conclave_outbox; ALTER TABLE conclave_outbox RENAME TO elsewhere")
	p.awaitFindings("relay_stopped")
	p.says(0, `"conclave_outbox" does not exist`, "status")
	p.db.exec(t, "ALTER TABLE elsewhere RENAME TO conclave_outbox")
	p.awaitFindings("")
	p.says(0, "1 working relay", "why", name)

	if code, err := relay.End(syscall.SIGTERM); code != 0 || err != nil {
		t.Errorf("the relay ended with %d: %v", code, err)
	}
	p.says(0, "conclave -n default outbox forget "+name, "status")
	p.says(0, "may be waiting in outbox", "why", p.queue)
	p.says(0, "forgot", "outbox", "forget", name)
	p.awaitFindings("")
	p.says(1, "no outbox", "outbox", "forget", name)
}

// Successive sandboxes share a database.
func TestSandboxesDrainAnOutbox(t *testing.T) {
	t.Parallel()
	p := newPostbox(t, newSchema(t, postgres), sharedCluster(t))
	command(t, "python")
	command(t, "typescript")
	env := append(p.conclave().Env, "CONCLAVE_TEST_BINARY="+conclaveBinary(t), `PY=
import os
from conclave import api, testing
with testing.Server() as server, testing.Sandbox(server) as sandbox:
    rows = sandbox.drain_outbox(os.environ["DATABASE_URL"].replace("postgres:", "postgresql+psycopg:"))
    print(rows, sandbox.client.call(api.GET_QUEUE, {"queue": "emails"})["stats"]["ready"])`, `JS=
import { TestServer } from "./build/database/src/testing.js";
const server = await TestServer.start(), sandbox = await server.sandbox();
try {
  console.log(await sandbox.drainOutbox(process.env.DATABASE_URL), String((await sandbox.client.queue("emails").stats()).ready));
} finally {
  await sandbox.close();
  await server.close();
}`)
	programs := []string{python + ` -B -c "$PY"`, `node --input-type=module -e "$JS"`}
	for _, program := range programs {
		testkit.Must(t, p.begin("emails", "1", "2").Commit())
		if out := manual.Run(t, typescriptDir, env, program); !strings.Contains(out, "2 2\n") {
			t.Errorf("%s printed %s", program, out)
		}
	}
	p.db.exec(t, "DELETE FROM conclave_outbox_relay")
	p.says(0, "relayed 0 rows", "outbox", "relay", "--once")
	for _, program := range programs {
		if out, err := manual.Try(t.Context(), typescriptDir, env, program); err == nil || !strings.Contains(out+err.Error(), "belongs to other relays") {
			t.Errorf("%s with a real relay's table: %v\n%s", program, err, out)
		}
	}
}

func TestGoSandboxDrainsAnOutbox(t *testing.T) {
	testtier.Full(t)
	p := newPostbox(t, newSchema(t, postgres), nil)
	cmd := launch.Go(manual.Root(t), "test", "-vet=off", "-count=2", "./cmd/conclave/internal/outbox/testdata/sandbox")
	cmd.Env = append(cmd.Environ(), "DATABASE_URL="+p.databaseURL())
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestRelayCommandBehindAPooler(t *testing.T) {
	t.Parallel()
	p := newPostbox(t, newSchema(t, postgres), sharedCluster(t))
	source := "--database-url=" + startPooler(t, p.db.database)
	p.says(0, "exist", "outbox", "tables", "--create", "--notify", source)
	for range 2 {
		p.awaitOutput(p.startRelay(source), "behind a pooler")
	}
	p.add(numbered(300)...)
	p.awaitRows(0)
	p.want(numbered(300)...)
}

func TestRelayIsNotified(t *testing.T) {
	t.Parallel()
	p := newPostbox(t, newSchema(t, postgres), sharedCluster(t))
	for range 2 {
		p.says(0, "exist", "outbox", "tables", "--create", "--notify")
	}
	p.startRelay()
	var listen string
	if !testkit.Poll(launch.Patience, func() bool {
		return p.db.QueryRow("SELECT query FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%'").Scan(&listen) == nil
	}) {
		t.Fatal("the relay does not listen")
	}
	ctx, cancel := context.WithTimeout(t.Context(), launch.Patience)
	defer cancel()
	conn, err := pgx.Connect(ctx, p.databaseURL())
	testkit.Must(t, err)
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, listen)
	testkit.Must(t, err)
	slow := p.begin(p.queue, "notifies")
	p.add("is polled") // the trigger does not wait for the other transaction
	p.awaitRows(0)
	testkit.Must(t, slow.Commit())
	_, err = conn.WaitForNotification(ctx)
	testkit.Must(t, err)
	p.awaitRows(0)
	p.want("is polled", "notifies")
}
