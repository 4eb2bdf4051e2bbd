package database

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// The fence adds at most two round trips to a leader's transaction, or eight on MySQL.
func roundTrips(s *scene) {
	counter := testkit.StartProxy(s, fmt.Sprint("127.0.0.1:", s.db.port))
	s.reopen(func(r *request) { r.Port = counter.Address().Port })
	defer s.reopen(func(*request) {}) // the worker outlives the proxy
	campaign := lock(s.name, longTTL)
	campaign.Kind = "election"
	s.do(campaign)
	// The minimum excludes Advance, and a driver's preparing of statements and checking of connections.
	fewest := func(begin request) int64 {
		least := int64(1000)
		for range 10 {
			before := counter.RoundTrips()
			s.do(begin, read, add, commit)
			least = min(least, counter.RoundTrips()-before)
		}
		return least
	}
	unfenced, fenced := fewest(request{Op: "begin", Unfenced: true}), fewest(begin)
	s.Logf("%d round trips without the fence, %d with it", unfenced, fenced)
	more := map[*server]int64{postgres: 2, mariadb: 2, mysql84: 8}[s.db.server]
	if unfenced < 3 || fenced > unfenced+more {
		s.Errorf("want at least 3 without the fence, and at most %d more with it", more)
	}
}
