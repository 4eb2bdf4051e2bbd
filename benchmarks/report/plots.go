package report

import (
	"math"
	"slices"
	"strconv"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/workload"
)

const plotFile = "load-latency.svg"

// plot draws the latency of puts against the load.
func plot(workloads []workload.Workload, measured Measured) string {
	chart := Chart{Title: "Latency of a put, three nodes 2 ms apart (dashed: p99)", X: "puts/s", Y: "ms"}
	for i, figure := range []workload.Figure{workload.P50, workload.P99} {
		for _, line := range []Line2D{{Name: ours, Color: "#0b6e4f"}, {Name: "etcd", Color: "#c8553d"}} {
			line.Dashed = i > 0
			for _, w := range workloads {
				if results := measured[w.Name][line.Name]; w.Load > 0 && len(results) > 0 {
					line.Points = append(line.Points, Point{float64(w.Load), measure.Median(measure.Pick(results, figure.Of))})
				}
			}
			chart.Lines = append(chart.Lines, line)
		}
	}
	return chart.SVG()
}

// ticks are the marks of a logarithmic axis from at most low to at least high:
// 1, 2, 5, 10, …
func ticks(low, high float64) []float64 {
	if !(low > 0) || !(high >= low) {
		return []float64{1, 10}
	}
	var marks []float64
	for exponent := math.Floor(math.Log10(low)); ; exponent++ {
		for _, digit := range []float64{1, 2, 5} {
			mark := digit * math.Pow(10, exponent)
			marks = append(marks, mark)
			if mark >= high {
				return afterLast(marks, low)
			}
		}
	}
}

// afterLast leaves out the marks before the last one that is not above low.
func afterLast(marks []float64, low float64) []float64 {
	first := 0
	for i, mark := range marks {
		if mark <= low {
			first = i
		}
	}
	return slices.Clone(marks[first:])
}

func tickLabel(v float64) string {
	switch {
	case v >= 1e6:
		return strconv.FormatFloat(v/1e6, 'g', 3, 64) + "M"
	case v >= 1e3:
		return strconv.FormatFloat(v/1e3, 'g', 3, 64) + "k"
	}
	return strconv.FormatFloat(v, 'g', 3, 64)
}
