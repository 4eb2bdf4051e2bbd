package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/workload"
)

const ours = "conclave"

// products are the names of the systems in tables.
var products = map[string]string{
	"etcd": "etcd", "redis": "Redis", "postgres": "PostgreSQL", "curator": "ZooKeeper", "jetstream": "JetStream",
}

func peerOf(w workload.Workload) string { return cmp.Or(w.Against, products[w.Beside()]) }

// table returns a header, and a row per figure. If the peers differ, each workload names its own.
func table(workloads []workload.Workload, measured Measured) [][]string {
	if m := workloads[0].Matrix; m != nil && !slices.ContainsFunc(workloads, func(w workload.Workload) bool { return w.Matrix != m }) {
		return matrix(workloads, measured)
	}
	peer := peerOf(workloads[0])
	mixed := slices.ContainsFunc(workloads, func(w workload.Workload) bool { return !w.Alone && peerOf(w) != peer })
	if mixed || peer == "" {
		peer = "Peer"
	}
	rows := [][]string{{"Workload", "Measure", peer, "Conclave", "Ratio"}}
	for _, w := range workloads {
		title, name := fmt.Sprintf("%s (`%s`)", w.Title, w.Name), ""
		if mixed && !w.Alone {
			name = peerOf(w) + ": "
		}
		for _, figure := range w.Figures {
			our, their := measure.Pick(measured[w.Name][ours], figure.Of), measure.Pick(measured[w.Name][w.Beside()], figure.Of)
			rows = append(rows, []string{
				title, figure.Name, name + withUnit(measure.Median(their), figure.Unit), withUnit(measure.Median(our), figure.Unit),
				ratio(measure.Compare(our, their), len(our)),
			})
			title, name = "", ""
		}
	}
	return rows
}

// Text writes a table for a terminal.
func Text(out io.Writer, workloads []workload.Workload, measured Measured) error {
	aligned := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, row := range table(workloads, measured) {
		fmt.Fprintln(aligned, strings.Join(row, "\t"))
	}
	return aligned.Flush()
}
