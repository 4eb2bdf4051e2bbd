package database

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/outbox"
	"github.com/conclavehq/conclave/sdk/sqlfence"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

func TestOutboxSkipsInvalidRows(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		invalid := []struct{ queue, body, options, reason string }{
			{p.queue, "", `{"priority":5000}`, "priority"},
			{p.queue, "", `{"priorty":5}`, "priorty"},
			{p.queue, "", `{"namespace":"other"}`, "namespace"},
			{p.queue, "", `not JSON`, "invalid options"},
			{"", "", `{}`, "queue"},
			{p.queue, strings.Repeat("x", 1<<20+1), `{}`, "1048576"},
			{p.queue, strings.Repeat("x", 2<<20), `{}`, "1048576"},
		}
		var valid []string
		for _, r := range invalid {
			bodies := numbered(20)
			p.add(bodies...)
			valid = append(valid, bodies...)
			p.db.exec(p, "INSERT INTO conclave_outbox (queue, body, options) VALUES "+pick(p.db.server, "($1, $2, $3)", "(?, ?, ?)"), r.queue, []byte(r.body), r.options)
		}
		p.relay(p.db.DB, p.client())
		p.awaitRows(int64(len(invalid)))
		p.want(valid...)
		for i, r := range invalid {
			var reason sql.NullString
			testkit.Poll(launch.Patience, func() bool {
				testkit.Must(p, p.db.QueryRow(fmt.Sprint("SELECT error FROM conclave_outbox ORDER BY seq LIMIT 1 OFFSET ", i)).Scan(&reason))
				return reason.Valid
			})
			if !strings.Contains(reason.String, r.reason) {
				p.Errorf("the error of row %d lacks %q: %s", i, r.reason, reason.String)
			}
		}
		p.awaitLog("not a valid job")
		p.db.exec(p, `UPDATE conclave_outbox SET options = '{"max_attempts":2}', error = NULL WHERE options = 'not JSON'`)
		p.awaitRows(int64(len(invalid) - 1))
		p.want(append(valid, "")...)
	})
}

func TestOutboxServesOtherQueues(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		user, denied := profile.NamedUser(unique(), profile.ReadKeys, profile.WriteKeys), strings.ToUpper(p.queue)
		testkit.Must(p, user.Create(p.Context(), p.cluster.Root))
		allow := func(queue string) {
			testkit.Must(p, p.cluster.Root.GrantPermission(p.Context(), user.Name, conclave.Permission{Thing: "queue", Name: queue, Rights: []string{"write"}}))
		}
		allow(p.queue)
		client, err := p.cluster.Dial(p.Context(), profile.ClientPort, user)
		testkit.Must(p, err)
		p.Cleanup(func() { testkit.Must(p, client.Close()) })
		p.add("before")
		testkit.Must(p, p.begin(denied, numbered(150)...).Commit())
		p.add("after")
		p.relay(p.db.DB, client)
		p.awaitRows(150)
		p.want("before", "after")
		p.awaitLog("a queue rejects jobs")
		allow(denied)
		p.awaitRows(0)
		p.wantJobs(p.cluster.Root.Queue(denied), numbered(150)...)
	})
}

// inNamespace returns the root user's client of a new namespace.
func (p *postbox) inNamespace(name string) *conclave.Client {
	_, err := p.cluster.Root.CreateNamespace(p.Context(), name)
	testkit.Must(p, err)
	client, err := p.cluster.Dial(p.Context(), profile.ClientPort, profile.Root(), conclave.WithNamespace(name))
	testkit.Must(p, err)
	p.Cleanup(func() { testkit.Must(p, client.Close()) })
	return client
}

func TestOutboxWaitsAtAQuota(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		name := unique()
		client := p.inNamespace(name)
		_, err := client.Put(p.Context(), "ballast", strings.Repeat("x", 1<<20))
		testkit.Must(p, err)
		setQuota := func(bytes int64) {
			_, err := p.cluster.Root.SetQuota(p.Context(), name, conclave.QuotaChange{MaxBytes: &bytes})
			testkit.Must(p, err)
		}
		setQuota(1)
		testkit.Poll(launch.Patience, func() bool {
			_, err := client.Put(p.Context(), "probe", "x")
			return errors.Is(err, conclave.ErrQuotaExceeded)
		})
		p.add(numbered(3)...)
		p.relay(p.db.DB, client)
		p.awaitLog("quota")
		setQuota(0)
		p.awaitRows(0)
		p.wantJobs(client.Queue(p.queue), numbered(3)...)
	})
}

// A policy or a trigger can make a deletion succeed without an effect.
func TestOutboxDetectsRowsThatStay(t *testing.T) {
	t.Parallel()
	p := newPostbox(t, newSchema(t, postgres), sharedCluster(t))
	// A rule would not do: a statement that was prepared under it stays without effect after DROP RULE.
	p.db.exec(t, "CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'")
	p.db.exec(t, "CREATE TRIGGER keep BEFORE DELETE ON conclave_outbox FOR EACH ROW EXECUTE FUNCTION keep()")
	p.add("once")
	p.relay(p.db.DB, p.client())
	p.awaitLog("still visible")
	p.db.exec(t, "DROP TRIGGER keep ON conclave_outbox")
	p.awaitRows(0)
	p.want("once")
}

func TestOutboxRejectsAForeignKey(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		p.relay(p.db.DB, p.client())
		p.add("first")
		p.awaitRows(0)
		var key string
		testkit.Must(p, p.db.QueryRow("SELECT relay_key FROM conclave_outbox_relay WHERE id = 1").Scan(&key))
		_, err := p.cluster.Root.Put(p.Context(), key, "2 ') OR ('' = '\n")
		testkit.Must(p, err)
		p.add("second")
		p.awaitLog("not written by a relay")
		_, err = p.cluster.Root.Delete(p.Context(), key)
		testkit.Must(p, err)
		p.awaitRows(0)
		p.want("first", "second")
	})
}

func TestOutboxWithWrongSetups(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		ctx, box, name := p.Context(), p.outbox(p.db.DB), unique()
		fails := func(err error, text string) {
			p.Helper()
			if err == nil || !strings.Contains(err.Error(), text) {
				p.Errorf("got %v, want an error with %q", err, text)
			}
		}
		client := p.inNamespace(name)
		fails(box.Relay(ctx, client, ""), "name")
		fails(p.outbox(nil).Relay(ctx, client, "test"), "needs a database")
		fails(outbox.New(p.db.DB, "oracle").Relay(ctx, client, "test"), "unknown dialect")
		fails(outbox.New(p.db.DB, pick(p.db.server, sqlfence.MySQL, sqlfence.Postgres)).Relay(ctx, client, "test"), "dialect")
		fails(p.outbox(newSchema(p, p.db.server).DB).Relay(ctx, client, "test"), "needs the tables")
		fails(box.Relay(ctx, p.cluster.Client(p, profile.ClientPort, profile.Enqueue), "test"), "outbox/test/")
		for _, setting := range pick(p.db.server, nil, []string{"autocommit=0", "tx_isolation='READ-UNCOMMITTED'"}) {
			db, err := mariadb.open(p.db.database + "?" + setting)
			testkit.Must(p, err)
			fails(p.outbox(db).Relay(ctx, client, "test"), "need autocommit")
			testkit.Must(p, db.Close())
		}

		ended := make(chan error, 1)
		go func() { ended <- box.Relay(ctx, client, "test") }()
		p.add("first")
		p.awaitRows(0)
		for _, err := range []error{box.Relay(ctx, client, "other"), box.Relay(ctx, p.client(), "test")} {
			if !errors.Is(err, outbox.ErrOrigin) {
				p.Errorf("a relay with another name or namespace got %v", err)
			}
		}
		testkit.Must(p, p.cluster.Root.DeleteNamespace(ctx, name))
		idle := pick(p.db.server, true, false) // each server covers one case
		if !idle {
			p.add("second")
		}
		if err := <-ended; !errors.Is(err, conclave.ErrNamespaceNotFound) {
			p.Fatalf("the relay of a deleted namespace got %v", err)
		}
		if idle {
			p.add("second")
		}
		client = p.inNamespace(name)
		fails(box.Relay(ctx, client, "test"), "DELETE FROM conclave_outbox_relay")
		p.db.exec(p, "DELETE FROM conclave_outbox_relay")
		p.relay(p.db.DB, client)
		p.awaitRows(0)
		p.wantJobs(client.Queue(p.queue), "second")
	})
}
