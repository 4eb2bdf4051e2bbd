package check

import (
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// Promises R7, L11.
func TestDisconnects(t *testing.T) {
	const ms = time.Millisecond
	type records = []history.Record
	// Client n has the lease n and the token n. Only client 1 has a grace period.
	record := func(kind history.Kind, value string) func(n int64, from, to time.Duration) history.Record {
		return func(n int64, from, to time.Duration) history.Record {
			r := history.Record{Kind: kind, Value: value, Client: int32(n), Lease: n, Call: from * ms, Return: to * ms,
				TTL: 3000 * ms, Grace: 100 * ms, Succeeded: true}
			if kind == history.GrantHeld {
				r.Grant = &history.Grant{Name: "m", Token: n, Exclusive: true}
			}
			return r
		}
	}
	held, taken, killed := record(history.GrantHeld, ""), record(history.SessionTaken, ""), record(history.SessionOrphaned, "")
	paused, nodeEnds := record(history.ConnectionsCut, history.WhilePaused), record(history.ConnectionsCut, history.NodeEnds)
	partition, quota := record(history.WorkerDisrupted, "partition"), record(history.WorkerDisrupted, "quota")
	begun, ended := record(history.FaultBegun, ""), record(history.FaultEnded, "")
	const overlap, early, late = "two holders", "before its client's hold-until", "after its client was killed"
	for name, test := range map[string]struct {
		records records
		want    string
	}{
		"no cut":                     {records{held(1, 20, 300), partition(1, 100, 400), held(2, 250, 900)}, overlap},
		"paused":                     {records{held(1, 20, 600), paused(1, 100, 500), held(2, 200, 900)}, ""},
		"paused with a late grant":   {records{paused(1, 100, 500), held(2, 200, 300), held(1, 500, 550)}, ""},
		"too long after the pause":   {records{held(1, 20, 601), paused(1, 100, 500), held(2, 200, 900)}, overlap},
		"within the grace period":    {records{held(1, 20, 550), paused(1, 100, 500), held(2, 190, 900)}, overlap},
		"cut of another client":      {records{held(1, 20, 550), paused(2, 100, 500), held(2, 200, 900)}, overlap},
		"cut without the setting":    {records{held(2, 20, 550), paused(2, 100, 500), held(3, 200, 900)}, overlap},
		"cut before the session":     {records{nodeEnds(1, 5, 5), held(1, 20, 300), held(2, 200, 900)}, overlap},
		"nodes' ends":                {records{held(1, 20, 1700), nodeEnds(1, 100, 100), held(2, 200, 900)}, ""},
		"after the next renewal":     {records{held(1, 20, 1701), nodeEnds(1, 100, 100), held(2, 200, 900)}, overlap},
		"disturbed renewal":          {records{held(1, 20, 3000), nodeEnds(1, 100, 100), partition(1, 300, 5000), held(2, 200, 900)}, ""},
		"after a TTL":                {records{held(1, 20, 3201), nodeEnds(1, 100, 100), partition(1, 300, 5000), held(2, 200, 900)}, overlap},
		"long after the cut":         {records{held(1, 20, 7100), nodeEnds(1, 100, 100), held(2, 7000, 7900)}, overlap},
		"early expiry":               {records{partition(1, 100, 400), taken(1, 500, 500)}, early},
		"expiry after a cut":         {records{nodeEnds(1, 100, 100), taken(1, 500, 500)}, ""},
		"takeover":                   {records{killed(1, 1000, 1600)}, ""},
		"late takeover":              {records{quota(1, 500, 2000), killed(1, 1000, 1601)}, late},
		"takeover after a fault":     {records{begun(0, 100, 100), ended(0, 200, 200), killed(1, 1000, 2000)}, ""},
		"long after a fault":         {records{begun(0, 100, 100), ended(0, 200, 200), killed(1, 6000, 7000)}, late},
		"takeover after a partition": {records{partition(1, 100, 900), killed(1, 1000, 2000)}, ""},
	} {
		all := append(test.records, record(history.SessionOpened, "")(1, 10, 15))
		book, tally := open(all, Options{}), newTally("disconnect", all)
		checkGrants(book, tally)
		checkDisconnects(book, tally)
		got := strings.Join(failures(Report{Results: tally.results()}), "; ")
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
