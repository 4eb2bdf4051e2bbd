package database

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/sqlfence"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// These tests cover what only the Go client has.

// holder is a hold in this process, with a fence.
type holder struct {
	*scene
	session *conclave.Session
	hold    *conclave.Hold
	fence   *sqlfence.Fence
}

func newSession(t testing.TB) *conclave.Session {
	t.Helper()
	client := sharedCluster(t).Client(t, profile.ClientPort, profile.Lock, profile.Campaign, profile.JoinPartitions)
	session, err := client.NewSession(t.Context(), conclave.WithTTL(longTTL))
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, session.Close(context.Background())) })
	return session
}

func eachServer(t *testing.T, test func(h *holder)) {
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			h := &holder{scene: &scene{T: t, db: newSchema(t, s), cluster: sharedCluster(t), name: unique()}, session: newSession(t)}
			h.fence = sqlfence.New(h.db.DB, sqlfence.Dialect(s.dialect))
			var err error
			h.hold, err = h.session.Mutex(h.name).Lock(t.Context())
			testkit.Must(t, err)
			test(h)
		})
	}
}

func (h *holder) wantError(err error, text string) {
	h.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		h.Fatalf("got %v, want an error with %q", err, text)
	}
}

func (h *holder) increment(tx *sql.Tx) error {
	_, err := tx.Exec(add.Text)
	return err
}

func TestCheckDelaysTheSuccessor(t *testing.T) {
	eachServer(t, func(h *holder) {
		tx := h.transaction()
		h.wantError(h.fence.Check(h.Context(), tx, h.hold), "call Advance")
		testkit.Must(h, tx.Rollback())

		testkit.Must(h, h.fence.Advance(h.Context(), h.hold))
		tx = h.transaction()
		testkit.Must(h, h.fence.Check(h.Context(), tx, h.hold))
		h.breakLock()
		next, err := newSession(h).Mutex(h.name).Lock(h.Context())
		testkit.Must(h, err)
		advanced := make(chan error, 1)
		go func() { advanced <- h.fence.Advance(h.Context(), next) }()
		h.db.awaitWaiting(h, 1)
		testkit.Must(h, errors.Join(h.increment(tx), tx.Commit(), <-advanced))
		h.wantCounter(1)

		err = h.fence.Check(h.Context(), h.transaction(), h.hold)
		if !errors.Is(err, sqlfence.ErrStale) || !errors.Is(err, conclave.ErrLost) {
			h.Fatalf("the former holder got %v, want ErrStale and ErrLost", err)
		}
	})
}

func TestCheckNeedsATransaction(t *testing.T) {
	eachServer(t, func(h *holder) {
		testkit.Must(h, h.fence.Advance(h.Context(), h.hold))
		conn, err := h.db.Conn(h.Context())
		testkit.Must(h, err)
		defer conn.Close()
		for _, notTx := range []sqlfence.Querier{h.db.DB, conn} {
			h.wantError(h.fence.Check(h.Context(), notTx, h.hold), "needs a transaction")
		}
	})
}

func TestCheckRejectsASnapshotFromBeforeAdvance(t *testing.T) {
	eachServer(t, func(h *holder) {
		testkit.Must(h, h.advanceTo(1))
		tx, err := h.db.BeginTx(h.Context(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
		testkit.Must(h, err)
		testkit.Must(h, tx.QueryRow(read.Text).Scan(new(int64)))
		testkit.Must(h, h.fence.Advance(h.Context(), h.hold))
		h.wantError(h.fence.Check(h.Context(), tx, h.hold), pick(h.db.server, "could not serialize", "snapshot is outdated"))
	})
}

func TestDocumentedPrivilegesSuffice(t *testing.T) {
	eachServer(t, func(h *holder) {
		h.db.exec(h, "CREATE USER "+h.name+pick(h.db.server, "", "@localhost"))
		h.db.exec(h, "GRANT SELECT, INSERT, UPDATE ON conclave_fence TO "+h.name+pick(h.db.server, "", "@localhost"))
		source := strings.Replace(h.db.source(h.db.database), pick(h.db.server, "postgres@", "root@"), h.name+"@", 1)
		db, err := sql.Open(pick(h.db.server, "pgx", "mysql"), source)
		testkit.Must(h, err)
		defer db.Close()
		fence := sqlfence.New(db, sqlfence.Dialect(h.db.dialect))
		testkit.Must(h, fence.Tx(h.Context(), h.hold, nil, func(tx *sql.Tx) error { return fence.Check(h.Context(), tx, h.hold) }))

		// They also let a successor end the transaction of a paused holder.
		paused, err := db.BeginTx(h.Context(), nil)
		testkit.Must(h, err)
		testkit.Must(h, fence.Check(h.Context(), paused, h.hold))
		h.breakLock()
		next, err := newSession(h).Mutex(h.name).Lock(h.Context())
		testkit.Must(h, err)
		testkit.Must(h, sqlfence.New(db, sqlfence.Dialect(h.db.dialect), sqlfence.WithIdleTimeout(time.Second)).Advance(h.Context(), next))
		if paused.Commit() == nil {
			h.Fatal("the former holder has committed")
		}
	})
}

// A second Advance would wait for the outer transaction.
func TestNestedTxWithAnotherFence(t *testing.T) {
	eachServer(t, func(h *holder) {
		ctx, cancel := context.WithTimeout(h.Context(), launch.Patience)
		defer cancel()
		testkit.Must(h, h.fence.Tx(ctx, h.hold, nil, func(*sql.Tx) error {
			return sqlfence.New(h.db.DB, sqlfence.Dialect(h.db.dialect)).Tx(ctx, h.hold, nil, h.increment)
		}))
		h.wantCounter(1)
	})
}

func TestTxOptions(t *testing.T) {
	eachServer(t, func(h *holder) {
		options := &sql.TxOptions{Isolation: sql.LevelSerializable, ReadOnly: true}
		testkit.Must(h, h.fence.Tx(h.Context(), h.hold, options, func(tx *sql.Tx) error {
			if h.db.server == mariadb {
				return tx.QueryRow(read.Text).Scan(new(int64))
			}
			return tx.QueryRow("SELECT 1 WHERE current_setting('transaction_isolation') = 'serializable'").Scan(new(int64))
		}))
		h.wantError(h.fence.Tx(h.Context(), h.hold, options, h.increment), pick(h.db.server, "read-only", "READ ONLY"))
	})
}

func TestTxCleansUpAfterAPanicOrACancellation(t *testing.T) {
	eachServer(t, func(h *holder) {
		h.db.SetMaxOpenConns(1)
		wantClean := func() {
			h.Helper()
			h.wantCounter(0)
			if h.db.server == mariadb && h.db.number(h, "SELECT @@idle_transaction_timeout = 0 AND @@autocommit") != 1 {
				h.Fatal("the connection has kept the fence's settings")
			}
		}
		func() {
			defer func() { h.wantError(recover().(error), "bug") }()
			testkit.Must(h, h.fence.Tx(h.Context(), h.hold, nil, func(tx *sql.Tx) error {
				testkit.Must(h, h.increment(tx))
				panic(errors.New("bug"))
			}))
		}()
		wantClean()
		ctx, cancel := context.WithCancel(h.Context())
		err := h.fence.Tx(ctx, h.hold, nil, func(tx *sql.Tx) error {
			defer cancel()
			return h.increment(tx)
		})
		if err == nil {
			h.Fatal("a canceled transaction succeeded")
		}
		wantClean()
	})
}

func TestTxFollowsUpgradesAndDowngrades(t *testing.T) {
	eachServer(t, func(h *holder) {
		testkit.Must(h, h.fence.Tx(h.Context(), h.hold, nil, h.increment))
		testkit.Must(h, h.hold.Downgrade(h.Context()))
		h.wantError(h.fence.Tx(h.Context(), h.hold, nil, h.increment), "shared")
		testkit.Must(h, h.hold.Upgrade(h.Context()))
		testkit.Must(h, h.fence.Tx(h.Context(), h.hold, nil, h.increment))
		h.wantRow(h.id(), "default", int64(h.hold.Token()))
		h.wantCounter(2)
	})
}
