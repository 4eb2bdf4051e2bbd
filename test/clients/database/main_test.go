package database

import (
	"crypto/sha256"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const page = "database.md"

// shared is the cluster of the tests that leave it intact.
var shared struct {
	once    sync.Once
	cluster *profile.Cluster
	err     error
}

func TestMain(m *testing.M) {
	code := m.Run()
	err := errors.Join(postgres.close(), mariadb.close(), mysql84.close())
	if shared.cluster != nil {
		err = errors.Join(err, shared.cluster.Close())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func conclaveBinary(t testing.TB) string { return launch.Conclave.PathIn(t, manual.Root(t)) }

func sharedCluster(t testing.TB) *profile.Cluster {
	t.Helper()
	binary := conclaveBinary(t)
	shared.once.Do(func() { shared.cluster, shared.err = profile.Start(profile.Config{Binary: binary}) })
	testkit.Must(t, shared.err)
	return shared.cluster
}

var lastName atomic.Int64

// unique returns a new name for a database, a namespace or a lock.
func unique() string { return fmt.Sprint("test", lastName.Add(1)) }

// schema is a database with the manual's table and a counter.
type schema struct {
	*server
	*sql.DB
	database string
	// checkout has the manual that defines its tables.
	checkout string
}

func newSchema(t testing.TB, s *server) *schema {
	t.Helper()
	return newSchemaOf(t, s, manual.Root(t))
}

func newSchemaOf(t testing.TB, s *server, checkout string) *schema {
	t.Helper()
	s.require(t)
	name := unique()
	_, err := s.admin.Exec("CREATE DATABASE " + name)
	testkit.Must(t, err)
	db, err := s.open(name)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, db.Close()) })
	d := &schema{s, db, name, checkout}
	d.createFence(t)
	d.exec(t, "CREATE TABLE counter (n bigint NOT NULL, token bigint NOT NULL)")
	d.exec(t, "INSERT INTO counter VALUES (0, 0)")
	return d
}

func (d *schema) createFence(t testing.TB) {
	t.Helper()
	tables := manual.BlocksIn(t, d.checkout, page, "Create the table", 2)
	d.exec(t, pick(d.server, tables[0], tables[1]))
}

func (d *schema) exec(t testing.TB, statement string, args ...any) {
	t.Helper()
	_, err := d.Exec(statement, args...)
	testkit.Must(t, err)
}

func (d *schema) number(t testing.TB, query string) (n int64) {
	t.Helper()
	testkit.Must(t, d.QueryRow(query).Scan(&n))
	return n
}

// waiting returns how many statements wait for the fence. MariaDB's list of lock waits is cached,
// so there it counts slow statements.
func (d *schema) waiting(t testing.TB) int64 {
	t.Helper()
	if d.server == mysql84 {
		return d.number(t, "SELECT count(*) FROM performance_schema.data_locks WHERE object_schema = database() AND lock_status = 'WAITING'")
	}
	return d.number(t, pick(d.server,
		"SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'",
		"SELECT count(*) FROM information_schema.processlist WHERE db = database() AND id <> connection_id() AND info RLIKE 'conclave_fence|finished_jobs' AND time_ms > 150"))
}

func (d *schema) awaitWaiting(t testing.TB, n int64) {
	t.Helper()
	if !testkit.Poll(launch.Patience, func() bool { return d.waiting(t) == n }) {
		t.Fatalf("%d statements wait for the fence, want %d", d.waiting(t), n)
	}
}

// fenceID is the key of a name's row, as the manual defines it.
func fenceID(kind, name string) int64 {
	sum := sha256.Sum256([]byte(kind + "\x00" + name))
	return int64(binary.BigEndian.Uint64(sum[:8]))
}

func parse(t testing.TB, text string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(text, 10, 64)
	testkit.Must(t, err)
	return n
}
