package database

import (
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// server is a database server that the tests share. Its first user starts it.
type server struct {
	name, dialect string
	// owner runs it if the tests run as root.
	owner string
	// commands returns the commands that initialize a directory and serve it.
	commands func(dir, port string) (initialize, serve []string)
	// stop ends the server and its child processes at once.
	stop syscall.Signal

	once    sync.Once
	err     error
	port    int
	dir     string
	process *launch.Process
	admin   *sql.DB
}

var (
	postgres = &server{name: "postgresql", dialect: "postgres", owner: "postgres", commands: postgresCommands, stop: syscall.SIGQUIT}
	mariadb  = &server{name: "mariadb", dialect: "mysql", owner: "mysql", commands: mariadbCommands, stop: syscall.SIGKILL}
	servers  = []*server{postgres, mariadb}
	// mysql84 is only for the full tier. It is installed in the user's cache, which other users cannot read.
	mysql84    = &server{name: "mysql", dialect: "mysql", owner: "root", commands: mysqlCommands, stop: syscall.SIGKILL}
	allServers = []*server{postgres, mariadb, mysql84}
)

func postgresCommands(dir, port string) (initialize, serve []string) {
	bin := "/usr/lib/postgresql/15/bin"
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 { // the pattern is valid
		bin = filepath.Dir(found[len(found)-1])
	}
	return []string{bin + "/initdb", "-D", dir, "--username=postgres", "--auth=trust", "--no-locale", "--encoding=UTF8", "--no-sync"},
		[]string{bin + "/postgres", "-D", dir, "-h", "127.0.0.1", "-p", port, "-k", ""}
}

func mariadbCommands(dir, port string) (initialize, serve []string) {
	common := []string{"--no-defaults", "--datadir=" + dir, "--innodb-log-file-size=8M", "--innodb-buffer-pool-size=32M"}
	return append(append([]string{"/usr/bin/mariadb-install-db"}, common...), "--auth-root-authentication-method=normal", "--skip-test-db"),
		append(append([]string{"/usr/sbin/mariadbd"}, common...), "--bind-address=127.0.0.1", "--port="+port, "--socket="+dir+"/socket")
}

func mysqlCommands(dir, port string) (initialize, serve []string) {
	common := []string{os.Getenv("CONCLAVE_TEST_MYSQL") + "/mysqld", "--no-defaults", "--user=root", "--datadir=" + dir,
		"--innodb-redo-log-capacity=16M", "--innodb-buffer-pool-size=32M", "--skip-log-bin"}
	return slices.Concat(common, []string{"--initialize-insecure"}),
		slices.Concat(common, []string{"--bind-address=127.0.0.1", "--port=" + port, "--socket=" + dir + "/socket", "--mysqlx=OFF"})
}

// unavailable skips a test whose software is missing, except in CI.
func unavailable(t testing.TB, err error) {
	t.Helper()
	if os.Getenv("CI") == "" {
		t.Skipf("see make test/clients/database in docs/contributing/testing.md: %v", err)
	}
	t.Fatal(err)
}

func (s *server) require(t testing.TB) {
	t.Helper()
	s.once.Do(func() { s.err = s.start() })
	if errors.Is(s.err, os.ErrNotExist) {
		unavailable(t, s.err)
	}
	testkit.Must(t, s.err)
}

func (s *server) start() (err error) {
	_, port, _ := net.SplitHostPort(launch.Addresses(1)[0])
	if s.port, err = strconv.Atoi(port); err != nil {
		return err
	}
	if s.dir, err = os.MkdirTemp("", "conclave-"+s.name); err != nil {
		return err
	}
	initialize, serve := s.commands(filepath.Join(s.dir, "data"), port)
	if _, err := os.Stat(serve[0]); err != nil {
		return err
	}
	credential, err := s.credential()
	if err != nil {
		return err
	}
	command := func(words []string) *exec.Cmd {
		cmd := exec.Command(words[0], words[1:]...)
		cmd.Dir, cmd.Env = s.dir, []string{"PATH=/usr/bin:/bin:/usr/sbin", "TMPDIR=" + s.dir}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: credential, Pdeathsig: s.stop}
		return cmd
	}
	if out, err := command(initialize).CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w\n%s", initialize, err, out)
	}
	if s.process, err = launch.Start(command(serve)); err != nil {
		return err
	}
	if s.admin, err = s.open(pick(s, "postgres", "mysql")); err != nil {
		return err
	}
	if !testkit.Poll(launch.Patience, func() bool { err = s.admin.Ping(); return err == nil || !s.process.Runs() }) || err != nil {
		return fmt.Errorf("%s did not start: %w\n%s", s.name, err, s.process.Tail())
	}
	return nil
}

// credential gives the directory to the server's owner if the tests run as root.
func (s *server) credential() (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	owner, err := user.Lookup(s.owner)
	if err != nil {
		return nil, err
	}
	uid, uidErr := strconv.Atoi(owner.Uid)
	gid, gidErr := strconv.Atoi(owner.Gid)
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, errors.Join(uidErr, gidErr, os.Chown(s.dir, uid, gid))
}

func (s *server) source(database string) string {
	if s.dialect == "postgres" {
		return fmt.Sprintf("postgres://postgres@127.0.0.1:%d/%s?sslmode=disable", s.port, database)
	}
	return fmt.Sprintf("root@tcp(127.0.0.1:%d)/%s", s.port, database)
}

func (s *server) open(database string) (*sql.DB, error) {
	return sql.Open(pick(s, "pgx", "mysql"), s.source(database))
}

func (s *server) close() (err error) {
	if s.process != nil {
		_, err = s.process.End(s.stop)
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

// pick returns the value for a server.
func pick[T any](s *server, forPostgres, forMariaDB T) T {
	if s.dialect == "postgres" {
		return forPostgres
	}
	return forMariaDB
}
