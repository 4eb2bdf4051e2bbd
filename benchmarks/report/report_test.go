package report

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/workload"
)

func TestTable(t *testing.T) {
	put := workload.Workload{Name: "put", Title: "Put", Figures: []workload.Figure{workload.Rate, workload.P50}}
	lock := workload.Workload{Name: "lock", Title: "Lock", Peer: "redis", Figures: []workload.Figure{workload.Rate}}
	measured := Measured{
		"put":  {"etcd": {{Rate: 1000, P50: 2}, {Rate: 1200, P50: 4}}, ours: {{Rate: 6000, P50: 1}, {Rate: 7000, P50: 1}}},
		"lock": {"redis": {{Rate: 200}}, ours: {{Rate: 100}}},
	}
	for want, workloads := range map[string][]workload.Workload{
		"Workload|Measure|Redis|Conclave|Ratio\nLock (`lock`)|throughput|200/s|100/s|0.50": {lock},
		"Workload|Measure|Peer|Conclave|Ratio\nPut (`put`)|throughput|etcd: 1,100/s|6,500/s|5.91 (5.83–6.00)\n" +
			"|median latency|3.00 ms|1.00 ms|0.33 (0.25–0.50)\nLock (`lock`)|throughput|Redis: 200/s|100/s|0.50": {put, lock},
	} {
		var rows []string
		for _, cells := range table(workloads, measured) {
			rows = append(rows, strings.Join(cells, "|"))
		}
		if got := strings.Join(rows, "\n"); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func TestOnlyACompleteRunWritesThePage(t *testing.T) {
	dir, all := t.TempDir(), PageWorkloads()
	for i, part := range [][]workload.Workload{all[:1], all[1:]} {
		run, err := Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			run.Commit, run.Measured = "0123abcd", Measured{}
		} else if missing := run.Missing(); !slices.EqualFunc(missing, part, func(a, b workload.Workload) bool { return a.Name == b.Name }) {
			t.Errorf("%d workloads are missing, want %d", len(missing), len(part))
		}
		for _, w := range part {
			run.Measured[w.Name] = map[string][]measure.Result{ours: {{Rate: 1, P50: 1, P99: 2}}}
		}
		if err := run.Write(dir); err != nil {
			t.Fatal(err)
		}
		page, err := os.ReadFile(filepath.Join(dir, pageFile))
		if complete := i == 1; (err == nil) != complete || strings.Contains(string(page), "0123abcd") != complete {
			t.Errorf("after part %d: %v\n%s", i, err, page)
		}
	}
}

func TestCommittedPageIsShortAndMatchesItsRun(t *testing.T) {
	run, err := Open("..")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join("..", pageFile))
	if err != nil {
		t.Fatal(err)
	}
	if len(run.Missing()) > 0 || run.Pairs < 3 || string(page) != run.page() {
		t.Errorf("%s is not the page of a complete run; use make bench, with ARGS=-render if only the text has changed", pageFile)
	}
}

func TestNumbers(t *testing.T) {
	for v, want := range map[float64]string{0: "0", 0.0123: "0.012", 0.5: "0.50", 12.34: "12.3", 123.4: "123", 1234: "1,234", 1234567: "1,234,567"} {
		if got := number(v); got != want {
			t.Errorf("%g: got %s, want %s", v, got, want)
		}
	}
}
