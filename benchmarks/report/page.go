package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/benchmarks/workload"
)

const introduction = `# Benchmark results

` + "`make bench`" + ` measured commit ` + "`%s`" + ` on %s and wrote this page. All servers and the load shared %s.
The peers are %s.

Each figure is the median of %d runs. The ratio is Conclave's figure ÷ the peer's, with its range over the pairs of runs.
The machine's speed varies during a run, so compare figures only within a row.
Each system uses its own client unless noted. See the [method](README.md#method), and repeat a row with
` + "`make bench ARGS='-workloads NAME'`" + `.
`

// page returns RESULTS.md.
func (r *Run) page() string {
	var peers []string
	for _, name := range slices.Sorted(maps.Keys(r.Versions)) {
		peers = append(peers, products[name]+" "+r.Versions[name])
	}
	var out strings.Builder
	fmt.Fprintf(&out, introduction, r.Commit, r.Date, r.Machine, strings.Join(peers, ", "), r.Pairs)
	for _, section := range workload.Page() {
		fmt.Fprintf(&out, "\n## %s\n\n%s\n\n", section.Title, strings.TrimSpace(section.Text+"\n"+r.Added[section.Title]))
		for i, cells := range table(section.Workloads, r.Measured) {
			fmt.Fprintf(&out, "| %s |\n", strings.Join(cells, " | "))
			if i == 0 {
				out.WriteString(strings.Repeat("|---", len(cells)) + "|\n")
			}
		}
	}
	return out.String()
}
