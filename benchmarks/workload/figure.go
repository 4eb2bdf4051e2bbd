package workload

import (
	"math"

	"github.com/conclavehq/conclave/benchmarks/measure"
)

// Figure is one number of a result.
type Figure struct {
	Name, Unit string
	Of         func(measure.Result) float64
}

// Figures that every workload can have.
var (
	Rate = Figure{"throughput", "/s", func(r measure.Result) float64 { return r.Rate }}
	P50  = Figure{"median latency", "ms", func(r measure.Result) float64 { return r.P50 }}
	P99  = Figure{"p99 latency", "ms", func(r measure.Result) float64 { return r.P99 }}

	serverCPU = Figure{"server CPU time", "µs", func(r measure.Result) float64 { return r.CPU * 100 }}
	resident  = Figure{"peak memory", "MiB", func(r measure.Result) float64 { return r.Memory }}
)

// extra is a figure that only one workload has. It is NaN where it is missing.
func extra(key, name, unit string) Figure {
	return Figure{name, unit, func(r measure.Result) float64 {
		if v, ok := r.Extra[key]; ok {
			return v
		}
		return math.NaN()
	}}
}

// perSecond converts the time per operation to a throughput. second is one second in the figure's unit.
func perSecond(name string, each Figure, second float64) Figure {
	return Figure{name, "/s", func(r measure.Result) float64 { return second / each.Of(r) }}
}

// closedLoop returns the figure that characterizes a number of callers.
func closedLoop(callers int) []Figure {
	if callers == 1 {
		return []Figure{P50}
	}
	return []Figure{Rate}
}
