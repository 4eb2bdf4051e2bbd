package report

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/check"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/spec"
)

func TestVerdict(t *testing.T) {
	checked := check.Result{Checker: "linear", Workload: history.Registers, Checked: 7}
	wrong, open := checked, checked
	wrong.Violations = []check.Violation{{What: "a write is missing"}}
	open.Inconclusive, open.Undecided = 1, []check.Violation{{What: "too long"}}
	for _, c := range []struct {
		what    string
		results []check.Result
		failed  error
		want    Verdict
	}{
		{"nothing wrong", []check.Result{checked}, nil, Passed},
		{"a violation", []check.Result{checked, wrong}, nil, Violated},
		{"not decided", []check.Result{open}, nil, Inconclusive},
		{"a violation and not decided", []check.Result{open, wrong}, nil, Violated},
		{"the cluster does not come back", []check.Result{checked}, errBroken{}, Broken},
		{"a violation, and it does not come back", []check.Result{wrong}, errBroken{}, Violated},
	} {
		r := Result{Spec: spec.Spec{Fault: spec.None, Workloads: []string{"registers"}}}
		r.Judge(check.Report{Results: c.results}, map[history.Workload]int64{history.Registers: 1}, c.failed)
		if r.Verdict != c.want {
			t.Errorf("%s: %s, want %s", c.what, r.Verdict, c.want)
		}
		if r.Operations() != 7 {
			t.Errorf("%s: %d operations: those of one workload count once", c.what, r.Operations())
		}
	}
}

type errBroken struct{}

func (errBroken) Error() string { return "not whole again" }

// page is that of a card which was kept in a file.
func page(t *testing.T, c *Card) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "scorecard.yaml")
	if err := c.Write(path); err != nil {
		t.Fatal(err)
	}
	kept, err := ReadCard(path)
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err = kept.Page(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestJoinKeepsTheRunsOfEachCommit(t *testing.T) {
	at := func(commit string, verdict Verdict) *Card {
		return Sum([]*Result{{Spec: spec.Spec{Fault: "F01", Nodes: 3}, Commit: commit, Verdict: verdict}}, nil)
	}
	card := at("abc", Violated)
	if err := card.Join(at("def", Passed)); err != nil {
		t.Fatal(err)
	}
	if err := card.Join(at("def", Passed)); err == nil {
		t.Error("a run was counted twice")
	}
	text := page(t, card)
	if card.Runs != 2 || card.Passed != 1 || !strings.Contains(text, "| abc | F01") || !strings.Contains(text, "| def | F01") {
		t.Errorf("%d runs, %d passed, in\n%s", card.Runs, card.Passed, text)
	}
}

func TestJoinMergesOutages(t *testing.T) {
	at := func(commit string, verdict Verdict, outages ...int64) *Card {
		return Sum([]*Result{{Spec: spec.Spec{Fault: "F01", Nodes: 3}, Commit: commit, Verdict: verdict, Outages: outages}}, nil)
	}
	card := at("abc", Passed, 900, 500, 600)
	if err := card.Join(at("def", Violated, -1, 700)); err != nil {
		t.Fatal(err)
	}
	text := page(t, card)
	if !strings.Contains(text, "5 times: p50 "+outage(700)) || !strings.Contains(text, "1 times no write followed") || card.Runs != 2 {
		t.Errorf("%d runs in\n%s", card.Runs, text)
	}
}

func TestScorecard(t *testing.T) {
	r := &Result{
		Spec:   spec.Spec{Fault: "F01", Seed: 3, Nodes: 3, Duration: time.Minute, Rate: 1},
		Commit: "abc", Verdict: Violated, Injections: 20, ByFault: map[string]int{"F01": 20, "F02": 7},
		Cells:    []Cell{{Workload: "registers", Operations: 1234567, Violations: 2}, {Workload: "queues", Operations: 5}},
		Recovery: Spread{P99: 80 * time.Millisecond},
		Outages:  []int64{900, -1, 700, 1100},
		Notes:    []string{"token: outside register: 9 writes with the token (2 stale ones refused), 400 without, of which 3 lost an update"},
	}
	card := Sum([]*Result{r, r}, nil)
	if row := card.Rows[0]; row.Again != "go run ./test/faults run --fault F01 --seed 3 --nodes 3 --duration 1m0s" ||
		row.Operations["registers"] != 2469134 || !slices.Equal(row.Commits, []string{"abc"}) {
		t.Errorf("the row is %+v", row)
	}
	text := page(t, card)
	for _, want := range []string{
		"| abc | F01 kill-one | open | 2 | 2, **0 passed** | 40 | 80ms | 2,469,144, **4 violations** |",
		"| registers | 2,469,134, **4 violations** |\n| queues | 10 |\n",
		"| 2 | 0 | 0.0 | 2 of 32 | 40 | 2,469,144 | 4 | 0 | 40 | 14 | 0 | 0 |",
		"8 times: p50 1100 ms, p99 never, max never; 2 times no write followed",
		"lost 6 of 800 updates",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("there is no %q in\n%s", want, text)
		}
	}
}

// Runs of other faults join a card; a fault that did harm in both counts once.
func TestScorecardJoins(t *testing.T) {
	of := func(fault string, harm map[string]int) *Card {
		return Sum([]*Result{{Spec: spec.Spec{Fault: fault}, Verdict: Passed, ByFault: harm}}, nil)
	}
	card := of("F01", map[string]int{"F01": 2, "F03": 1})
	if err := card.Join(of("disk", map[string]int{"F03": 4, "F16": 1, "F17": 0})); err != nil {
		t.Fatal(err)
	}
	if want := []string{"F01", "F03", "F16"}; !slices.Equal(card.Faults, want) || card.Runs != 2 {
		t.Errorf("%d runs with %v, want 2 with %v", card.Runs, card.Faults, want)
	}
	if err := card.Join(of("F01", nil)); err == nil {
		t.Error("runs of the same fault cannot be told apart, and joined")
	}
}

// What never ended is longer than everything that did.
func TestScorecardOfWhatNeverEnds(t *testing.T) {
	bad := &Result{
		Spec: spec.Spec{Fault: "disk", Nodes: 3, Duration: time.Minute, Rate: 1}, Verdict: Broken,
		ByFault: map[string]int{"F16": 3, "F17": 0}, Cells: []Cell{{Workload: "queues"}},
		Recovery: Spread{Count: 3, P99: 10 * time.Millisecond, Never: 2},
	}
	good := *bad
	good.Verdict, good.Recovery.Never = Passed, 0
	text := page(t, Sum([]*Result{bad, &good}, nil))
	for _, want := range []string{
		"| 2 | 1 | 0.0 | 1 of 32 |",
		"| disk | open | 1 | 2, **1 passed** | 0 | 10ms, **2 never** |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("there is no %q in\n%s", want, text)
		}
	}
	var r Result
	r.Judge(check.Report{Outage: check.Outages{Faults: []check.Recovery{
		{Fault: "F01", Ended: check.Spread{Count: 9, P99: time.Second}},
		{Fault: "F02", Ended: check.Spread{Count: 2, Never: 2}},
	}}}, nil, nil)
	if r.Recovery.Never != 2 {
		t.Errorf("a fault after which no write came is told as %+v", r.Recovery)
	}
}

// The sentence about the control is made of what package check counted, also of runs
// that were judged before it counted lost updates of both.
func TestControl(t *testing.T) {
	write := func(token int64, fenced, lost bool) history.Record {
		return history.Record{Workload: history.Mutexes, Kind: history.OutsideWrite, Key: "m", Token: token, Fenced: fenced, Lost: lost}
	}
	var r Result
	r.Judge(check.Run([]history.Record{write(1, true, false), write(2, true, true), write(3, false, true), write(4, false, false)}, check.Options{}), nil, nil)
	for _, c := range []struct {
		notes []string
		want  string
	}{
		{r.Notes, "Control: a register that ignores fencing tokens lost 1 of 2 updates; one that checks them lost 1 of 2.\n"},
		{[]string{"token: outside register: 9 writes with the token (2 stale ones refused), 400 without, of which 3 lost an update"},
			"Control: a register that ignores fencing tokens lost 3 of 400 updates.\n"},
		{nil, ""},
	} {
		var at Control
		at.add(c.notes)
		var text strings.Builder
		if at.write(&text); strings.TrimLeft(text.String(), "\n") != c.want {
			t.Errorf("%q makes %q", c.notes, text.String())
		}
	}
}

func TestSimulatedRunsAreCountedApart(t *testing.T) {
	h := &Hunt{Commit: "abc", FirstSeed: 7}
	for _, verdict := range []Verdict{Passed, Violated} {
		h.Add(&Result{Verdict: verdict, Took: time.Hour, ByFault: map[string]int{"F33": 600}})
	}
	card := Sum(nil, nil)
	if err := card.Join(&Card{Hunts: []*Hunt{h}}); err != nil {
		t.Fatal(err)
	}
	if text := page(t, card); card.Hours != 0 || !strings.Contains(text, "| abc | 7 | 2 | 1 | 0 | 2.0 | 0.0 | 0.00 | 0.00 | 1,200 |") ||
		!strings.Contains(text, "| Unknown: `violated` | **not fixed** |") {
		t.Error(text)
	}
	if card.Join(&Card{Hunts: []*Hunt{{Commit: "abc", FirstSeed: 8, Runs: 1}}}) == nil {
		t.Error("a seed was counted twice")
	}
}

func TestDrillThatNeverCompletes(t *testing.T) {
	var h Hunt
	h.Add(&Result{Drills: map[string]bool{"once": false}})
	for i := range 3 {
		h.Add(&Result{Drills: map[string]bool{"never": false, "sometimes": i == 1}})
	}
	if got := h.Unfinished(); !slices.Equal(got, []string{"never"}) {
		t.Errorf("got %v", got)
	}
}
