package database

import (
	"database/sql"
	"fmt"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// mainDrivers has one driver for each language and database, and otherDrivers all other supported
// drivers and modes.
var (
	mainDrivers = []driver{
		{"go", "pgx", postgres}, {"python", "psycopg", postgres}, {"typescript", "pg pool", postgres},
		{"go", "mysql", mariadb}, {"python", "pymysql", mariadb}, {"typescript", "mysql2 pool", mariadb},
	}
	mysqlDrivers = []driver{
		{"go", "mysql", mysql84}, {"python", "pymysql", mysql84}, {"typescript", "mysql2 pool", mysql84},
		{"go", "mysql manual", mysql84}, {"python", "aio-aiomysql", mysql84}, {"typescript", "mysql2", mysql84},
	}
	otherDrivers = []driver{
		{"go", "mysql manual", mariadb},
		{"python", "psycopg autocommit dict", postgres},
		{"python", "psycopg2", postgres},
		{"python", "psycopg2 autocommit", postgres},
		{"python", "aio-psycopg", postgres},
		{"python", "aio-psycopg prepared", postgres},
		{"python", "aio-asyncpg", postgres},
		{"python", "pymysql autocommit dict", mariadb},
		{"python", "mysqlclient", mariadb},
		{"python", "aio-aiomysql", mariadb},
		{"typescript", "pg", postgres},
		{"typescript", "pg wrapped", postgres},
		{"typescript", "mysql2", mariadb},
		{"typescript", "mariadb", mariadb},
		{"typescript", "mariadb pool", mariadb},
	}
)

var cases = []struct {
	name string
	run  func(*scene)
}{
	{"commit and rollback", commitAndRollback},
	{"names", names},
	{"overlapping transactions", overlappingTransactions},
	{"round trips", roundTrips},
	{"deleted row", deletedRow},
	{"second database", secondDatabase},
	{"outbox", addToOutbox},

	{"check does not overtake advance", checkDoesNotOvertake},
	{"advance is not overtaken", advanceIsNotOvertaken},
	{"frozen holder", frozenHolder},
	{"idle timeout is restored", idleTimeoutIsRestored},
	{"snapshot follows advance", snapshotFollowsAdvance},
	{"recreated namespace", recreatedNamespace},
	{"token after a restore", tokenAfterRestore},
	{"serialization failure", serializationFailure},
	{"new cluster", newCluster},
	{"shared holds", sharedHolds},
	{"partition", partition},

	{"missing table", missingTable},
	{"wrong dialect", wrongDialect},
	{"ended hold", endedHold},
	{"known loss", knownLoss},
	{"open transaction", openTransaction},
	{"shared connection", sharedConnection},
	{"commit inside the block", commitInside},
	{"pool inside the block", poolInside},
	{"statement after the block", statementAfter},
	{"prepared statement after the block", preparedStatementAfter},
	{"ignored error", ignoredError},
	{"canceled task", canceledTask},
	{"idle block", idleBlock},
	{"wrong kind of with", wrongWith},
	{"wrong kind of connection", wrongConnection},
}

func TestCases(t *testing.T) {
	t.Parallel()
	runCases(t, pinned, mainDrivers)
}

func TestCasesWithOtherDrivers(t *testing.T) {
	testtier.Full(t)
	runCases(t, pinned, otherDrivers)
}

func TestCasesWithMySQL(t *testing.T) {
	testtier.Full(t)
	runCases(t, pinned, mysqlDrivers)
}

func runCases(t *testing.T, v versions, drivers []driver) {
	for _, d := range drivers {
		t.Run(d.String(), func(t *testing.T) {
			t.Parallel()
			db, cluster := newSchema(t, d.server), sharedCluster(t)
			w := startCommand(t, cluster, d, v.of(command(t, d.language)))
			for _, c := range cases {
				passed := t.Run(c.name, func(t *testing.T) {
					db.exec(t, "UPDATE counter SET n = 0")
					s := &scene{T: t, cluster: cluster, db: db, w: w, name: unique()}
					s.do(w.opening(db))
					c.run(s)
				})
				if !passed {
					return // the worker may be inside a transaction
				}
			}
		})
	}
}

// scene is a case with a newly connected worker, a counter at 0 and an unused lock.
type scene struct {
	*testing.T
	cluster *profile.Cluster
	db      *schema
	w       *worker
	name    string
}

// do runs requests that must succeed, and returns the last value.
func (s *scene) do(requests ...request) (value string) {
	s.Helper()
	for _, r := range requests {
		value = s.w.do(s, r)
	}
	return value
}

func (s *scene) try(r request) response { s.Helper(); return s.w.try(s, r) }

func (s *scene) reopen(change func(*request)) {
	s.Helper()
	r := s.w.opening(s.db)
	change(&r)
	s.do(r)
}

func (s *scene) lock() int64 { s.Helper(); return parse(s, s.do(lock(s.name, longTTL))) }

func (s *scene) id() int64 { return fenceID("mutex", s.name) }

func (s *scene) breakLock() {
	s.Helper()
	_, err := s.cluster.Root.BreakMutex(s.Context(), s.name, "test", "test", conclave.Immediately())
	testkit.Must(s, err)
}

func (s *scene) wantCounter(want int64) {
	s.Helper()
	if got := s.db.number(s, "SELECT n FROM counter"); got != want {
		s.Fatalf("the counter is %d, want %d", got, want)
	}
}

func (s *scene) wantRow(id int64, origin string, token int64) {
	s.Helper()
	var gotOrigin string
	var gotToken int64
	testkit.Must(s, s.db.QueryRow(fmt.Sprint("SELECT origin, token FROM conclave_fence WHERE id = ", id)).Scan(&gotOrigin, &gotToken))
	if gotOrigin != origin || gotToken != token {
		s.Fatalf("the row has token %d of %q, want %d of %q", gotToken, gotOrigin, token, origin)
	}
}

// The methods below play another holder of the lock in plain SQL.

func (s *scene) advanceTo(token int64) error {
	_, err := s.db.Exec(fmt.Sprintf(pick(s.db.server,
		"INSERT INTO conclave_fence SELECT %[1]d, '', 'default', %[2]d FROM pg_advisory_xact_lock(%[1]d) ON CONFLICT (id) DO UPDATE SET token = %[2]d",
		"INSERT INTO conclave_fence VALUES (%[1]d, '', 'default', %[2]d) ON DUPLICATE KEY UPDATE token = %[2]d"), s.id(), token))
	return err
}

func (s *scene) check(tx *sql.Tx) (token int64, err error) {
	err = tx.QueryRow(fmt.Sprintf(pick(s.db.server,
		"SELECT token FROM conclave_fence, pg_advisory_xact_lock_shared(%[1]d) WHERE id = %[1]d FOR SHARE OF conclave_fence",
		"SELECT token FROM conclave_fence WHERE id = %d LOCK IN SHARE MODE"), s.id())).Scan(&token)
	return token, err
}

func (s *scene) transaction() *sql.Tx {
	s.Helper()
	tx, err := s.db.BeginTx(s.Context(), nil)
	testkit.Must(s, err)
	return tx
}

// checked returns a transaction that holds the fence's shared locks.
func (s *scene) checked() *sql.Tx {
	s.Helper()
	tx := s.transaction()
	_, err := s.check(tx)
	testkit.Must(s, err)
	return tx
}
