package failover

import (
	"testing"
	"time"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

func TestDue(t *testing.T) {
	const roundTrip = 20 * time.Millisecond
	began, own := time.Unix(100, 0), &peerv1.LogPosition{LastTerm: 5}
	for name, test := range map[string]struct {
		latest  uint64
		follows bool
		after   time.Duration
		want    uint64 // 0: not now
	}{
		"first election":              {5, true, 0, 5},
		"a leader may be elected":     {6, false, minRequestTimeout + 2*roundTrip - 1, 0},
		"first election has failed":   {6, false, minRequestTimeout + 2*roundTrip, 7},
		"Raft has skipped a campaign": {7, true, 0, 7},
		"second election takes long":  {8, false, 4*minRequestTimeout + 2*roundTrip - 1, 0},
		"second election has failed":  {8, false, 4*minRequestTimeout + 2*roundTrip, 9},
		"very many terms":             {1 << 40, false, time.Hour, 0},
	} {
		now := began.Add(test.after)
		e := election{}.observe(test.latest, began).observe(test.latest-1, now).observe(test.latest, now)
		if term, ok := e.due(own, test.follows, roundTrip, now); ok != (test.want != 0) || ok && term != test.want {
			t.Errorf("%s: term %d, %t; want %d", name, term, ok, test.want)
		}
	}
}
