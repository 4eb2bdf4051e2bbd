package check

import (
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

func TestGrants(t *testing.T) {
	type records = []history.Record
	record := func(kind history.Kind, outcome history.Outcome, reason string) func(token int64, from, to time.Duration) history.Record {
		return func(token int64, from, to time.Duration) history.Record {
			return history.Record{Kind: kind, Outcome: outcome, Reason: reason, Call: from, Return: to, TTL: 100, Lease: int64(from), Succeeded: to > from,
				Grant: &history.Grant{Name: "m", Token: token, Exclusive: true}}
		}
	}
	held := record(history.GrantHeld, history.OK, "")
	broken, maybeBroken := record(history.GrantBroken, history.OK, ""), record(history.GrantBroken, history.Unknown, "")
	accepted, rejected := record(history.GuardedWrite, history.OK, ""), record(history.GuardedWrite, history.Refused, GuardFailed)
	for name, test := range map[string]struct {
		records records
		want    string
	}{
		"a successor that waits": {records{held(1, 0, 119), accepted(1, 1, 2), broken(1, 10, 20), rejected(1, 21, 22), held(2, 120, 200)}, ""},
		"overlap after a break":  {records{held(1, 0, 119), broken(1, 10, 20), held(2, 30, 200)}, "two holders"},
		"unacknowledged break":   {records{held(1, 0, 500), maybeBroken(1, 10, 20), accepted(1, 21, 22), held(2, 501, 600)}, ""},
		"late and known lost":    {records{held(2, 30, 200), held(1, 150, 150)}, ""},
		"overlap of a TTL":       {records{held(1, 0, 120), broken(1, 10, 20)}, "still held"},
		"grant after its break":  {records{broken(1, 10, 20), held(1, 110, 130)}, "still held"},
		"write after a break":    {records{broken(1, 10, 20), accepted(1, 21, 22)}, "accepted after the break"},
		"repeated token":         {records{held(2, 0, 10), held(2, 20, 30)}, "token 2 after 2"},
		"zero token":             {records{held(0, 5, 5)}, "token 0"},
		"no grant":               {records{held(1, 0, 50), rejected(1, 10, 20)}, "without a grant"},
		"two holders":            {records{held(1, 0, 50), held(2, 40, 40)}, "two holders"},
		"overlap, then a break":  {records{held(1, 0, 50), held(2, 10, 60), broken(1, 30, 40)}, "two holders"},
	} {
		tally := newTally("grant", test.records)
		checkGrants(open(test.records, Options{}), tally)
		got := strings.Join(failures(Report{Results: tally.results()}), "; ")
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestIncarnations(t *testing.T) {
	held := func(namespace string, token int64) history.Record {
		return history.Record{Kind: history.GrantHeld, Namespace: namespace, Call: 5, Return: 9, Succeeded: true,
			Grant: &history.Grant{Name: "m", Token: token, Exclusive: true}}
	}
	for name, test := range map[string]struct {
		records []history.Record
		ok      bool
	}{
		"higher":             {[]history.Record{held("a@9", 7), held("a@10", 8), held("b@11", 1)}, true},
		"repeated":           {[]history.Record{held("a@9", 7), held("a@10", 7)}, false},
		"after a clock jump": {[]history.Record{{Kind: history.ClockMoved, Call: 1}, held("a@9", 7), held("a@10", 2)}, true},
	} {
		if report := Run(test.records, Options{}); report.OK() != test.ok {
			t.Errorf("%s: %v", name, failures(report))
		}
	}
}
