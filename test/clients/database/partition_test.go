package database

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

// partition covers guarantee V11.
func partition(s *scene) {
	ctx, group := s.Context(), s.cluster.Root.Group(s.name)
	token := parse(s, s.do(request{Op: "lock", Kind: "partition", Name: s.name, TTL: longTTL.Milliseconds()}))
	info := testkit.Value(group.Info(ctx))(s)

	// The open transaction of another partition, whose owner has recorded the group, delays nothing.
	id := fenceID("group", s.name)
	s.db.exec(s, fmt.Sprintf("INSERT INTO conclave_fence VALUES (%d, '', 'default', %d)", id, info.Generation))
	other := s.transaction()
	testkit.Must(s, other.QueryRow(fmt.Sprintf(pick(s.db.server,
		"SELECT token FROM conclave_fence, pg_advisory_xact_lock_shared(%[1]d) WHERE id = %[1]d FOR SHARE OF conclave_fence",
		"SELECT token FROM conclave_fence WHERE id = %d LOCK IN SHARE MODE"), id)).Scan(new(int64)))
	s.do(begin, add, commit)
	testkit.Must(s, other.Commit())
	s.wantRow(fenceID("partition", s.name+"/0"), "default", token)

	s.db.exec(s, "DELETE FROM conclave_fence")
	s.do(begin, add, commit)
	s.wantRow(id, "default", int64(info.Generation))

	// With another number of partitions, a key has another row. Its owner still waits for the former one.
	s.do(begin, add)
	testkit.Must(s, group.BreakNow(ctx, info.Members[0].Lease, "test", "test"))
	successor := make(chan error, 1)
	go func() {
		successor <- s.cluster.Root.Partitions(s.name, 2).Do(ctx, func(ctx context.Context, mine conclave.Partitions) error {
			return sqlfence.New(s.db.DB, sqlfence.Dialect(s.db.dialect)).Tx(ctx, mine[1], nil, func(*sql.Tx) error { return nil })
		})
	}()
	s.db.awaitWaiting(s, 1)
	s.do(request{Op: "await loss"})
	s.try(commit).fails(s, "stale")
	testkit.Must(s, <-successor)
	s.wantCounter(2)
}
