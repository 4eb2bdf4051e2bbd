package database

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/outbox"
)

func TestAddNeedsATransaction(t *testing.T) {
	eachPostbox(t, func(p *postbox) {
		ctx, box := p.Context(), p.outbox(nil)
		conn, err := p.db.Conn(ctx)
		testkit.Must(p, err)
		defer conn.Close()
		for _, err := range []error{box.Add(ctx, conn, p.queue, nil), outbox.AddFunc(ctx, box, p.db.ExecContext, p.queue, nil)} {
			if err == nil || !strings.Contains(err.Error(), "needs an open transaction") {
				p.Errorf("in autocommit mode: %v", err)
			}
		}
		_, err = conn.ExecContext(ctx, "BEGIN")
		testkit.Must(p, err)
		testkit.Must(p, box.Add(ctx, conn, p.queue, nil))
		_, err = conn.ExecContext(ctx, "COMMIT")
		testkit.Must(p, err)
		p.awaitRows(1)
	})
}

func TestAddWithPgxIsOneRoundTrip(t *testing.T) {
	ctx, p := t.Context(), newPostbox(t, newSchema(t, postgres), sharedCluster(t))
	counter := testkit.StartProxy(t, fmt.Sprint("127.0.0.1:", postgres.port))
	config, err := pgx.ParseConfig(postgres.source(p.db.database) + "&default_query_exec_mode=exec")
	testkit.Must(t, err)
	config.Port = uint16(counter.Address().Port)
	conn, err := pgx.ConnectConfig(ctx, config)
	testkit.Must(t, err)
	defer func() { testkit.Must(t, conn.Close(ctx)) }()
	tx, err := conn.Begin(ctx)
	testkit.Must(t, err)
	before := counter.RoundTrips()
	testkit.Must(t, outbox.AddFunc(ctx, p.outbox(nil), tx.Exec, p.queue, nil))
	if trips := counter.RoundTrips() - before; trips != 1 {
		t.Errorf("%d round trips, want 1", trips)
	}
}

func TestAddHasTheLimitsOfTheServer(t *testing.T) {
	const day, year = 24 * time.Hour, 366 * 24 * time.Hour
	p := newPostbox(t, newSchema(t, postgres), sharedCluster(t))
	tx := p.begin(p.queue)
	for excess := range 2 {
		name, more, many := strings.Repeat("é", 128+excess), time.Duration(excess)*time.Millisecond, map[string]string{}
		for _, key := range numbered(64 + excess) {
			many[key] = ""
		}
		for i, option := range []conclave.EnqueueOption{
			conclave.WithGroup(name), conclave.WithLane(name), conclave.WithDedup(name), conclave.WithGroup(strings.Repeat("\n", excess)),
			conclave.WithPriority(1000 + excess), conclave.WithMaxAttempts(1<<20 + excess),
			conclave.WithDelay(year + more), conclave.WithRetain(year + more), conclave.WithBackoff(day, day+more),
			conclave.WithJobTimeout(100*time.Millisecond - more), conclave.WithHeaders(many),
			conclave.WithHeaders(map[string]string{"k": strings.Repeat("\n", 4095+excess)}),
			conclave.WithHeaders(map[string]string{"k": strings.Repeat("\r", excess)}),
		} {
			_, direct := p.cluster.Root.Queue(p.queue).Enqueue(t.Context(), nil, option)
			added := p.outbox(nil).Add(t.Context(), tx, p.queue, nil, option)
			if valid := excess == 0; (direct == nil) != valid || (added == nil) != valid {
				t.Errorf("option %d, valid: %t; Enqueue returned %v, and Add %v", i, valid, direct, added)
			}
		}
	}
	testkit.Must(t, tx.Commit())
}
