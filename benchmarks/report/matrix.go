package report

import (
	"fmt"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/workload"
)

// matrix returns a header, and a row for each recipe of workloads that have the same matrix. The first client's cell has the
// time and the server's CPU time. The others have the ratios to them.
func matrix(workloads []workload.Workload, measured Measured) [][]string {
	m := workloads[0].Matrix
	rows := [][]string{append([]string{"Workload", "Recipe"}, m.Clients...)}
	for _, w := range workloads {
		median := func(f workload.Figure) float64 { return measure.Median(measure.Pick(measured[w.Name][ours], f.Of)) }
		title := fmt.Sprintf("%s (`%s`)", w.Title, w.Name)
		for _, recipe := range m.Recipes {
			time, cpu := median(m.Time(recipe, m.Clients[0])), median(m.ServerCPU(recipe, m.Clients[0]))
			row := []string{title, recipe, withUnit(time, "µs") + "; " + withUnit(cpu, "µs")}
			for _, client := range m.Clients[1:] {
				row = append(row, fmt.Sprintf("%.1f; %.1f", median(m.Time(recipe, client))/time, median(m.ServerCPU(recipe, client))/cpu))
			}
			rows, title = append(rows, row), ""
		}
	}
	return rows
}
