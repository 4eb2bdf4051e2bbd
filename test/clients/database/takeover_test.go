package database

import (
	"fmt"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/api/sessions"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/sdk/sqlfence"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// shortIdle is an idle timeout that a test waits for.
const shortIdle = 3 * time.Second

// A running statement is not idle, so only the successor can end it. Each client succeeds another one.
func TestBusyHolder(t *testing.T) {
	testtier.Full(t)
	for _, drivers := range [][]driver{mainDrivers[:3], mainDrivers[3:], mysqlDrivers[:3]} {
		for i, d := range drivers {
			t.Run(d.String()+" "+d.server.name, func(t *testing.T) {
				t.Parallel()
				succeedBusyHolder(t, drivers[(i+1)%len(drivers)], d)
			})
		}
	}
}

func succeedBusyHolder(t *testing.T, predecessor, d driver) {
	s := &scene{T: t, cluster: sharedCluster(t), db: newSchema(t, d.server), name: unique()}
	former := startWorker(t, s.cluster, predecessor)
	for _, r := range []request{former.opening(s.db), lock(s.name, longTTL), begin, add} {
		former.do(t, r)
	}
	former.send(t, statement(pick(d.server, "SELECT pg_sleep(600)", "SELECT SLEEP(600)")))
	s.breakLock()
	s.w = startWorker(t, s.cluster, d)
	s.reopen(func(r *request) { r.Idle = shortIdle.Milliseconds() })
	s.do(statement(pick(d.server, "SET statement_timeout = '3s'", "SET innodb_lock_wait_timeout = 77")))
	if d.server == postgres { // only the login role can end the other session
		s.db.exec(t, fmt.Sprintf("CREATE ROLE %[1]s; GRANT ALL ON counter, conclave_fence TO %[1]s", s.name))
		s.do(statement("SET ROLE ", s.name))
	}
	s.lock()
	s.do(begin, add, commit, unlock)
	if d.server == postgres && s.do(statement("SELECT current_user::text")) != s.name {
		t.Error("the connection has lost its role")
	}
	s.wantCounter(1)
	if got := s.do(statement(pick(d.server, "SHOW lock_timeout", "SELECT @@innodb_lock_wait_timeout"))); got != pick(d.server, "0", "77") {
		t.Errorf("the connection has kept the lock timeout %s", got)
	}

	// A lower token ends no transaction.
	testkit.Must(t, s.advanceTo(1<<52))
	later := s.checked()
	s.lock()
	s.try(begin).fails(t, "origin")
	testkit.Must(t, later.Commit())
}

// The servers of conclavetest all have the origin "default", and each begins with low tokens.
func TestRowOfAnEarlierTest(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	cluster, err := profile.Start(profile.Config{Binary: conclaveBinary(t)})
	testkit.Must(t, err)
	defer func() { testkit.Must(t, cluster.Close()) }()
	id, _, err := cluster.Root.Members(t.Context())
	testkit.Must(t, err)
	sessions.MarkTemporary(id)
	session, err := cluster.Root.NewSession(t.Context())
	testkit.Must(t, err)
	for _, server := range servers {
		s := &scene{T: t, db: newSchema(t, server), name: fmt.Sprint("lock/", server.name)}
		testkit.Must(t, s.advanceTo(1<<52))
		hold, err := session.Mutex(s.name).Lock(t.Context())
		testkit.Must(t, err)
		testkit.Must(t, sqlfence.New(s.db.DB, sqlfence.Dialect(server.dialect)).Advance(t.Context(), hold))
		s.wantRow(s.id(), "default", int64(hold.Token()))
	}
}
