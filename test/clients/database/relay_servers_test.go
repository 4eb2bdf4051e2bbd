package database

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/security/authority"
)

// another returns a server of the same kind for one test.
func (s *server) another(t testing.TB, commands func(dir, port string) (initialize, serve []string)) *server {
	own := &server{name: s.name, dialect: s.dialect, owner: s.owner, stop: s.stop, commands: commands}
	t.Cleanup(func() { testkit.Must(t, own.close()) })
	return own
}

// withTLS returns another server, with a certificate for 127.0.0.1. It writes ca.pem, other.pem and relay.pem to files.
func (s *server) withTLS(t testing.TB, files string) *server {
	save := func(path string) func(authority.Pair, error) authority.Pair {
		return func(pair authority.Pair, err error) authority.Pair {
			testkit.Must(t, err)
			testkit.Must(t, pair.Save(path+".pem", path+"-key.pem"))
			return pair
		}
	}
	ca := save(files + "/ca")(authority.New("ca", time.Hour))
	save(files + "/other")(authority.New("other", time.Hour))
	save(files + "/relay")(ca.Issue(authority.Client("relay", time.Hour)))
	var own *server
	own = s.another(t, func(data, port string) (initialize, serve []string) {
		dir := filepath.Dir(data)
		save(dir+"/ca")(ca, nil)
		save(dir + "/db")(ca.Issue(authority.Server("db", []string{"127.0.0.1"}, time.Hour)))
		testkit.Must(t, os.WriteFile(dir+"/hba", []byte("host all postgres all trust\nhostssl all relay all scram-sha-256 clientcert=verify-full\n"), 0o644))
		owner, err := own.credential()
		if testkit.Must(t, err); owner != nil {
			testkit.Must(t, os.Chown(dir+"/db-key.pem", int(owner.Uid), int(owner.Gid)))
		}
		initialize, serve = s.commands(data, port)
		return initialize, append(serve, strings.Fields(strings.ReplaceAll(pick(s,
			"--ssl=on --ssl_ca_file=@/ca.pem --ssl_cert_file=@/db.pem --ssl_key_file=@/db-key.pem --hba_file=@/hba",
			"--ssl-ca=@/ca.pem --ssl-cert=@/db.pem --ssl-key=@/db-key.pem"), "@", dir))...)
	})
	return own
}

func TestRelayWithOwnServers(t *testing.T) {
	testtier.Full(t)
	for _, s := range []*server{postgres, mariadb, mysql84} {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			files := t.TempDir()
			own := s.withTLS(t, files)
			at := func(s *server) *postbox { return newPostbox(t, newSchema(t, s), sharedCluster(t)) }
			relayCommand(at(own))
			outboxReplay(at(own))
			at(own).pauseAt(step{"DELETE", false})
			relayWithCredentials(at(own), files)
			relayLeavesADemotedServer(at(own), at(s))
		})
	}
	t.Run("promotion", relayFollowsAPromotion)
	t.Run("synchronous standby", relayFailsOverToASynchronousStandby)
}

func relayWithCredentials(p *postbox, files string) {
	p.db.exec(p, pick(p.db.server, "CREATE USER relay PASSWORD 'p%@ss/1'", "CREATE USER relay IDENTIFIED BY 'p%@ss/1' REQUIRE X509"))
	p.db.exec(p, "GRANT SELECT, UPDATE, DELETE ON conclave_outbox TO relay")
	p.db.exec(p, "GRANT SELECT, INSERT, UPDATE ON conclave_outbox_relay TO relay")
	p.db.exec(p, "GRANT SELECT, INSERT, UPDATE, DELETE ON conclave_outbox_relayed TO relay")
	setPassword := func(text string) { testkit.Must(p, os.WriteFile(files+"/password", []byte(text), 0o600)) }
	source := fmt.Sprintf("--database-url=%s://relay@127.0.0.1:%d/%s", p.db.dialect, p.db.port, p.db.database)
	flags := []string{source, "--database-password-file", files + "/password", "--database-cacert", files + "/ca.pem",
		"--database-cert", files + "/relay.pem", "--database-key", files + "/relay-key.pem"}
	once := append([]string{"outbox", "relay", "--once"}, flags...)
	setPassword("wrong")
	p.says(1, "password", once...)
	setPassword("\ufeffp%@ss/1\r\n")
	otherCA := slices.Clone(once)
	otherCA[slices.Index(once, files+"/ca.pem")] = files + "/other.pem"
	p.says(1, "unknown authority", otherCA...)
	p.says(1, "x509", append(once, strings.Replace(source, "127.0.0.1", "localhost", 1))...)
	for _, query := range pick(p.db.server, []string{"ssl=true", "ssl=1&sslmode=require"}, []string{"ssl-mode=VERIFY_IDENTITY", "useSsl=true"}) {
		p.says(1, "unknown authority", "outbox", "relay", "--once", source+"?"+query)
	}
	defer p.startRelay(flags...).Kill()
	p.add("first")
	p.awaitRows(0)

	p.db.exec(p, "ALTER USER relay "+pick(p.db.server, "PASSWORD", "IDENTIFIED BY")+" 'rotated'")
	setPassword("rotated")
	if p.db.dialect == "postgres" {
		p.db.exec(p, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'relay'")
	} else {
		p.db.exec(p, fmt.Sprint("KILL ", p.db.number(p, "SELECT max(id) FROM information_schema.processlist WHERE user = 'relay'")))
	}
	p.add("second")
	p.awaitRows(0)
	p.want("first", "second")
}

// movingName connects to the current database, and leaves open connections alone, as a DNS name does.
type movingName struct{ atomic.Pointer[schema] }

func (n *movingName) Driver() sqldriver.Driver { return n.Load().Driver() }

func (n *movingName) Connect(context.Context) (sqldriver.Conn, error) {
	db := n.Load()
	return db.Driver().Open(db.source(db.database))
}

// The relay is idle at the switchover, so none of its statements fails.
func relayLeavesADemotedServer(old, next *postbox) {
	var name movingName
	name.Store(old.db)
	db := sql.OpenDB(&name)
	defer db.Close()
	defer old.relay(db, old.client())()
	old.add("before")
	old.awaitRows(0)
	for _, statement := range pick(old.db.server,
		[]string{"ALTER SYSTEM SET default_transaction_read_only = on", "SELECT pg_reload_conf()"}, []string{"SET GLOBAL read_only = ON"}) {
		old.db.exec(old, statement)
	}
	old.awaitLog("read-only")
	name.Store(next.db)
	testkit.Must(next, next.begin(old.queue, "after").Commit())
	next.awaitRows(0)
	old.want("before", "after")
}

func relayFollowsAPromotion(t *testing.T) {
	t.Parallel()
	primary := postgres.another(t, postgres.commands)
	p := newPostbox(t, newSchema(t, primary), sharedCluster(t))
	standby := p.startStandby()
	p.startRelay(fmt.Sprintf("--database-url=postgres://postgres@127.0.0.1:%d,127.0.0.1:%d/%s", standby.port, primary.port, p.db.database))
	p.add("before")
	p.awaitRows(0)
	_, err := primary.process.End(os.Interrupt)
	testkit.Must(t, err)
	primary.process = nil
	p.db.DB, err = standby.open(p.db.database)
	testkit.Must(t, err)
	defer p.db.Close()
	p.db.exec(t, "SELECT pg_promote()")
	p.add("after")
	p.awaitRows(0)
	p.want("before", "after")
}

func (p *postbox) startStandby() *server {
	standby := postgres.another(p, func(dir, port string) (initialize, serve []string) {
		_, serve = postgres.commands(dir, port)
		return []string{filepath.Dir(serve[0]) + "/pg_basebackup", "-d", p.databaseURL(), "-D", dir, "--write-recovery-conf", "--checkpoint=fast", "--no-sync"}, serve
	})
	standby.require(p)
	return standby
}
