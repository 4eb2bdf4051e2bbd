package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/sqlfence"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// pruner runs the command fence on a database.
type pruner struct {
	*scene
	env    []string
	binary string
}

func newPruner(t *testing.T, db *schema) *pruner { return newPrunerOf(t, db, conclaveBinary(t)) }

func newPrunerOf(t *testing.T, db *schema, binary string) *pruner {
	p := &pruner{binary: binary, scene: &scene{T: t, db: db, cluster: sharedCluster(t), name: unique()}}
	p.env = environment(t, p.cluster, profile.ReadMutexes, profile.ReadElections, profile.ReadPartitions)
	p.says("can be pruned", "tables", "--create")
	return p
}

func (p *pruner) fence(args ...string) (string, error) {
	cmd := exec.CommandContext(p.Context(), p.binary, append([]string{"fence"}, args...)...)
	cmd.Env = append(append(launch.Environment(), p.env...), "DATABASE_URL="+(&postbox{db: p.db}).databaseURL())
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (p *pruner) says(text string, args ...string) {
	p.Helper()
	if out, err := p.fence(args...); err != nil || !strings.Contains(out, text) {
		p.Fatalf("%q: want %q, got %v:\n%s", args, text, err, out)
	}
}

func (p *pruner) fails(text string) {
	p.Helper()
	before := p.rows()
	if out, err := p.fence("prune"); err == nil || !strings.Contains(out, text) || p.rows() != before {
		p.Fatalf("want the error %q and no change, got %v:\n%s", text, err, out)
	}
}

func (p *pruner) rows() int64 { return p.db.number(p, "SELECT count(*) FROM conclave_fence") }

// useOnce leaves the row of a released lock, and returns its token.
func (p *pruner) useOnce(session *conclave.Session, name string) int64 {
	p.Helper()
	hold := testkit.Value(session.Mutex(name).Lock(p.Context()))(p)
	testkit.Must(p, p.commit(hold))
	testkit.Must(p, hold.Unlock(p.Context()))
	return int64(hold.Token())
}

func (p *pruner) commit(h sqlfence.Holder) error {
	return sqlfence.New(p.db.DB, sqlfence.Dialect(p.db.dialect)).Tx(p.Context(), h, nil, func(tx *sql.Tx) error {
		_, err := tx.Exec(add.Text)
		return err
	})
}

// record plays a holder that was paused before its Advance, and returns the token that its check would find.
func (p *pruner) record(tx *sql.Tx, token int64) (int64, error) {
	_, err := tx.Exec(fmt.Sprintf("INSERT INTO conclave_fence VALUES (%d, '', 'default', %d)", p.id(), token))
	if err != nil {
		return 0, err
	}
	return p.check(tx)
}

func (p *pruner) wantFenced(token int64) {
	p.Helper()
	tx := p.transaction()
	defer tx.Rollback()
	if found := testkit.Value(p.record(tx, token))(p); found <= token {
		p.Fatalf("the former holder of token %d finds token %d", token, found)
	}
}

var pruneCases = map[string]func(*pruner, *conclave.Session){
	"current grants": func(p *pruner, session *conclave.Session) {
		ctx := p.Context()
		former := p.useOnce(session, p.name)
		idle := testkit.Value(session.Mutex(p.name).Lock(ctx))(p) // has not recorded its token
		p.db.exec(p, "DELETE FROM conclave_fence")
		term := testkit.Value(session.Election(p.name).Campaign(ctx, ""))(p)
		testkit.Must(p, p.commit(term))
		last := p.useOnce(session, unique())
		values := []string{"(1, '', 'other@7', 1)"}
		for i := range 2500 {
			values = append(values, fmt.Sprintf("(%d, '', 'default', %d)", i+2, last))
		}
		p.db.exec(p, "INSERT INTO conclave_fence VALUES "+strings.Join(values, ","))
		p.says("deleted 2501 rows", "prune")
		p.says("deleted 0 rows", "prune")
		p.wantRow(1, "other@7", 1)
		p.wantRow(fenceID("election", p.name), "default", int64(term.Number()))
		p.wantFenced(former)
		testkit.Must(p, p.commit(idle))
		testkit.Must(p, p.commit(term))
		testkit.Must(p, idle.Unlock(ctx))
		p.says("deleted 1 row", "prune")
		p.wantFenced(int64(idle.Token()))
		p.useOnce(session, p.name)
	},
	"current partitions": func(p *pruner, session *conclave.Session) {
		testkit.Must(p, session.Partitions(p.name, 2).Do(p.Context(), func(_ context.Context, mine conclave.Partitions) error {
			p.db.exec(p, "DELETE FROM conclave_fence")
			testkit.Must(p, p.commit(mine[0]))
			p.useOnce(session, p.name)
			p.says("deleted 1 row", "prune")
			return errors.Join(p.commit(mine[0]), p.commit(mine[1])) // the second has not recorded its token
		}))
		p.says("deleted 3 rows", "prune")
	},
	"open transaction": func(p *pruner, session *conclave.Session) {
		p.useOnce(session, p.name)
		p.useOnce(session, unique())
		tx := p.checked()
		p.says("deleted 1 row", "prune")
		testkit.Must(p, tx.Commit())
		p.says("deleted 1 row", "prune")
	},
	"snapshot before the first prune": func(p *pruner, session *conclave.Session) {
		former := p.useOnce(session, p.name)
		p.useOnce(session, p.name)
		tx := testkit.Value(p.db.BeginTx(p.Context(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead}))(p)
		defer tx.Rollback()
		testkit.Must(p, tx.QueryRow(read.Text).Scan(new(int64)))
		p.says("deleted 1 row", "prune")
		if found, err := p.record(tx, former); err == nil && found == former {
			p.Fatal("the former holder has recorded its token")
		}
	},
	"grant that a restore has brought back": func(p *pruner, session *conclave.Session) {
		hold := testkit.Value(session.Mutex(p.name).Lock(p.Context()))(p)
		p.db.exec(p, fmt.Sprintf("INSERT INTO conclave_fence_floor VALUES ('default', 0, %d)", p.useOnce(session, unique())))
		p.says("deleted 1 row", "prune")
		p.wantFenced(int64(hold.Token()))
	},
	"concurrent prunes and holders": func(p *pruner, session *conclave.Session) {
		pruning, done := context.WithCancel(p.Context())
		defer done()
		var prunes, holders errgroup.Group
		for range 2 {
			prunes.Go(func() error {
				defer done()
				for range 8 {
					if out, err := p.fence("prune"); err != nil {
						return fmt.Errorf("%w: %s", err, out)
					}
				}
				return nil
			})
			name := unique()
			holders.Go(func() (err error) {
				for i := 0; err == nil && pruning.Err() == nil; i++ {
					err = session.Mutex(fmt.Sprint(name, "/", i%5)).Do(p.Context(), func(_ context.Context, h *conclave.Hold) error { return p.commit(h) })
				}
				return err
			})
		}
		testkit.Must(p, prunes.Wait())
		testkit.Must(p, holders.Wait())
		if p.says("deleted", "prune"); p.rows() != 0 {
			p.Errorf("%d rows are left", p.rows())
		}
	},
	"application without privileges on the floors": func(p *pruner, session *conclave.Session) {
		p.useOnce(session, p.name)
		p.says("deleted 1 row", "prune")
		p.db.exec(p, "CREATE USER "+p.name+pick(p.db.server, "", "@localhost"))
		p.db.exec(p, "GRANT SELECT, INSERT, UPDATE ON conclave_fence TO "+p.name+pick(p.db.server, "", "@localhost"))
		source := strings.Replace(p.db.source(p.db.database), pick(p.db.server, "postgres@", "root@"), p.name+"@", 1)
		db := testkit.Value(sql.Open(pick(p.db.server, "pgx", "mysql"), source))(p)
		defer db.Close()
		hold := testkit.Value(session.Mutex(p.name).Lock(p.Context()))(p)
		testkit.Must(p, sqlfence.New(db, sqlfence.Dialect(p.db.dialect)).Tx(p.Context(), hold, nil, func(*sql.Tx) error { return nil }))
	},
	"mistakes": func(p *pruner, session *conclave.Session) {
		p.useOnce(session, p.name)
		reader := p.env
		p.env = environment(p, p.cluster, profile.ReadMutexes)
		p.fails("`read election`")
		p.env = reader
		p.db.exec(p, "DROP TRIGGER conclave_fence_floor"+pick(p.db.server, " ON conclave_fence", ""))
		p.fails("trigger is missing")
		p.db.exec(p, "DROP TABLE conclave_fence_floor")
		p.fails("fence tables --create")
		p.says("can be pruned", "tables", "--create")
		p.says("can be pruned", "tables", "--create")

		// The floor of a cluster that a new one has replaced.
		p.db.exec(p, "INSERT INTO conclave_fence_floor VALUES ('default', 0, 1800000000000000)")
		p.fails("has not issued")
		for statement := range strings.Lines(manual.Blocks(p, page, "Reset and remove rows", 1)[0]) {
			p.db.exec(p, statement)
		}
		p.useOnce(session, p.name)
		p.says("deleted 1 row", "prune")
	},
}

// Promise R8.
func TestPrune(t *testing.T) {
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) { runPruneCases(t, s) })
	}
}

func TestPruneWithMySQL(t *testing.T) {
	testtier.Full(t)
	runPruneCases(t, mysql84)
}

func runPruneCases(t *testing.T, s *server) {
	for name, run := range pruneCases {
		t.Run(name, func(t *testing.T) { run(newPruner(t, newSchema(t, s)), newSession(t)) })
	}
}

// Promise R8.
func TestClientsAfterPrune(t *testing.T) {
	for _, d := range mainDrivers {
		t.Run(d.String(), func(t *testing.T) {
			p := newPruner(t, newSchema(t, d.server))
			p.worksAndIsFenced(startWorker(t, p.cluster, d))
		})
	}
}

// Promises R8, U1.
func TestReleasedClientAfterPrune(t *testing.T) {
	testtier.Full(t)
	source := launch.Source(t, launch.LastRelease())
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			p, cmd := newPruner(t, newSchemaOf(t, s, source)), command(t, "python")
			cmd.Dir = filepath.Join(source, tablesReleases[launch.LastRelease()])
			d := driver{"python", pick(s, "psycopg", "pymysql"), s}
			p.worksAndIsFenced(startCommand(t, p.cluster, d, cmd, "PYTHONPATH="+filepath.Join(source, "clients/python/src")))
		})
	}
}

func (p *pruner) worksAndIsFenced(w *worker) {
	p.w = w
	p.do(w.opening(p.db))
	p.lock()
	p.useOnce(newSession(p), unique())
	p.says("deleted 1 row", "prune")
	p.do(begin, add, commit, unlock)
	p.says("deleted 1 row", "prune")
	p.wantCounter(2)

	// A client that knows of its loss sends nothing, so a current one plays the former holder.
	p.db.exec(p, fmt.Sprintf("UPDATE conclave_fence_floor SET token = %d WHERE origin = 'default'", p.lock()+1))
	p.try(begin).fails(p, "origin")
}
