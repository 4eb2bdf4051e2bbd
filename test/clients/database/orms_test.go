package database

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// A payer is a worker with one request, pay. It takes a lock, adds a job, reads the account in a fenced transaction,
// and responds. After the next request, "commit" or "await loss", it adds 10 and responds again: without an error if the
// manual says that the payment is booked.
const (
	ormsDir                  = "orms"
	gormPayer launch.Program = "github.com/conclavehq/conclave/test/clients/database/gormpayer"
)

// orms returns the styles of the payers.
func orms(servers ...*server) []driver {
	drivers := []driver{{"python", "sqlalchemy-asyncio", postgres}, {"typescript", "prisma", postgres}, {"typescript", "postgresjs", postgres}}
	for _, s := range servers {
		drivers = append(drivers, driver{"python", "sqlalchemy", s}, driver{"python", "django", s}, driver{"python", "django-atomic", s},
			driver{"go", "gorm", s}, driver{"go", "gorm-prepared", s}, driver{"typescript", "drizzle", s})
	}
	return drivers
}

func (d driver) isORM() bool { return slices.Contains(append(orms(d.server), savepoints...), d) }

// bank is a database with an account and an outbox.
type bank struct {
	*scene
	// port is that of the database or its pooler.
	port     int
	versions versions
}

func newBank(t *testing.T, s *server) *bank {
	db, cluster := newSchema(t, s), sharedCluster(t)
	newPostbox(t, db, cluster)
	db.exec(t, "CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL)")
	db.exec(t, "INSERT INTO account VALUES (1, 0)")
	db.exec(t, "CREATE TABLE entry (account_id int NOT NULL)")
	return &bank{&scene{T: t, db: db, cluster: cluster, name: unique()}, s.port, pinned}
}

func (b *bank) url() string {
	return fmt.Sprintf("%s://%s@127.0.0.1:%d/%s", b.db.dialect, pick(b.db.server, "postgres", "root"), b.port, b.db.database)
}

func (b *bank) environment() []string {
	return append(environment(b, b.cluster), "DATABASE_URL="+b.url(), fmt.Sprint("POOLED=", b.port != b.db.port),
		"CONCLAVE_TEST_BINARY="+conclaveBinary(b), "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1",
		"PGHOST=127.0.0.1", fmt.Sprint("PGPORT=", b.port), "PGUSER=postgres", "PGDATABASE="+b.db.database)
}

// program returns a command of Python or Node.js that can import the ORMs.
func (b *bank) program(language string, args ...string) *exec.Cmd {
	cmd := exec.Command("node", args...)
	_, err := os.Stat(ormsDir + "/node_modules/.prisma")
	if language == "python" {
		cmd = exec.Command("python3", append([]string{"-B"}, args...)...)
		err = run(exec.Command("python3", "-c", "import importlib.util; assert importlib.util.find_spec('sqlalchemy')"))
	} else {
		command(b, language) // builds the client
	}
	if err != nil {
		unavailable(b, err)
	}
	cmd.Dir, cmd.Env = ormsDir, append(launch.Environment(), b.environment()...)
	return b.versions.of(cmd)
}

// run runs a program to its end, which must come in time.
func (b *bank) run(language string, args ...string) {
	b.Helper()
	var out strings.Builder
	cmd := b.program(language, args...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &out, time.Second
	testkit.Must(b, cmd.Start())
	defer time.AfterFunc(2*longTTL, func() { _ = cmd.Process.Kill() }).Stop() // Wait reports it
	if err := cmd.Wait(); err != nil {
		b.Fatalf("%v\n%s", err, &out)
	}
}

func (b *bank) wantPayments(n int64) {
	b.Helper()
	balance, jobs := b.db.number(b, "SELECT balance FROM account"), b.db.number(b, "SELECT count(*) FROM conclave_outbox")
	if balance != 10*n || jobs != n {
		b.Fatalf("after %d payments of 10, the balance is %d, and there are %d receipts", n, balance, jobs)
	}
}

func (b *bank) startPayer(d driver) *worker {
	var cmd *exec.Cmd
	switch {
	case d.language != "go":
		cmd = b.program(d.language, map[string]string{"python": "payer.py", "typescript": "payer.js"}[d.language], d.style)
	case b.port != b.db.port:
		cmd = exec.Command(gormPayer.Path(b), d.style, b.db.dialect, b.url()+"?default_query_exec_mode=exec")
	default:
		cmd = exec.Command(gormPayer.Path(b), d.style, b.db.dialect, b.db.source(b.db.database))
	}
	return startCommand(b.T, b.cluster, d, cmd, b.environment()...)
}

// Promise R8.
func TestORMsUnderFaults(t *testing.T) {
	testtier.Full(t)
	for _, d := range orms(allServers...) {
		t.Run(d.style+" "+d.server.name, func(t *testing.T) {
			t.Parallel()
			newBank(t, d.server).payUnderFaults(d)
		})
		if d.server != postgres || d.style == "gorm-prepared" {
			continue
		}
		t.Run(d.style+" pgbouncer", func(t *testing.T) {
			t.Parallel()
			b := newBank(t, postgres)
			pooler, err := url.Parse(startPoolerOfSize(t, b.db.database, 3))
			testkit.Must(t, err)
			b.port = int(parse(t, pooler.Port()))
			b.payUnderFaults(d)
		})
	}
}

func (b *bank) payUnderFaults(d driver) {
	former, next := b.startPayer(d), b.startPayer(d)
	pay := request{Op: "pay", Name: b.name, TTL: longTTL.Milliseconds(), Idle: longTTL.Milliseconds()}
	book := func(w *worker, r request) {
		b.Helper()
		w.do(b, r)
		w.do(b, commit)
	}

	// The holder knows that it was broken.
	former.do(b, pay)
	b.breakLock()
	former.try(b, request{Op: "await loss"}).fails(b, "stale")
	b.wantPayments(0)
	book(former, pay)

	// It may commit before it learns that, while its successor waits.
	former.do(b, pay)
	testkit.Must(b, former.process.Signal(syscall.SIGSTOP))
	b.breakLock()
	next.send(b, pay)
	b.db.awaitWaiting(b, 1)
	former.send(b, commit)
	testkit.Must(b, former.process.Signal(syscall.SIGCONT))
	outcome := former.receive(b)
	next.receive(b).value(b)
	next.do(b, commit)
	if outcome.Error != "" {
		outcome.fails(b, "stale")
		book(former, pay)
	}
	b.wantPayments(3)

	// It stays paused, so its successor must end its transaction.
	former.do(b, pay)
	testkit.Must(b, former.process.Signal(syscall.SIGSTOP))
	b.breakLock()
	impatient := pay
	impatient.Idle = shortIdle.Milliseconds()
	book(next, impatient)
	testkit.Must(b, former.process.Signal(syscall.SIGCONT))
	if former.try(b, commit).Error == "" {
		b.Fatal("the former holder reports a commit after its successor's")
	}
	book(former, pay)
	b.wantPayments(5)
}

func TestORMUsage(t *testing.T) {
	testtier.Full(t)
	use(t, pinned, "types", postgres, "typescript", "../"+typescriptDir+"/node_modules/.bin/tsc")
	usePython(t, pinned, allServers)
	useTypeScript(t, pinned, allServers)
}

func usePython(t *testing.T, v versions, servers []*server) {
	for _, s := range servers {
		use(t, v, "python", s, "python", "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider")
	}
}

func useTypeScript(t *testing.T, v versions, servers []*server) {
	use(t, v, "prisma", postgres, "typescript", "usage.js", "prisma")
	use(t, v, "postgresjs", postgres, "typescript", "usage.js", "postgresjs")
	for _, s := range servers {
		use(t, v, "drizzle", s, "typescript", "usage.js", "drizzle")
	}
}

func use(t *testing.T, v versions, name string, s *server, language string, args ...string) {
	t.Run(name+" "+s.name, func(t *testing.T) {
		t.Parallel()
		b := newBank(t, s)
		b.versions = v
		b.run(language, args...)
	})
}
