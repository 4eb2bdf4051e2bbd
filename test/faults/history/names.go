package history

import (
	"slices"
	"strings"
)

// workloadNames are those of specs and of the scorecard.
var workloadNames = [...]string{
	Harness: "harness", Registers: "registers", Lists: "lists", Watches: "watches", Leases: "leases",
	Mutexes: "mutexes", Guarded: "guarded", Elections: "elections", Queues: "queues",
	Counters: "counters", Registry: "registry", Namespaces: "namespaces", Compactions: "compactions",
	Timers: "timers",
	Rates:  "rates", Locks: "locks", Numbers: "numbers", Schedules: "schedules", Meetings: "meetings",
	Partitions: "partitions", Breaks: "breaks", Shutdowns: "shutdowns", Workers: "workers", Permissions: "permissions",
	RecipeScenarios: "recipe-scenarios", DataScenarios: "data-scenarios",
}

// String is the workload's name.
func (w Workload) String() string {
	if int(w) < len(workloadNames) {
		return workloadNames[w]
	}
	return "?"
}

// Scripted reports whether the workload consists of scenarios.
func (w Workload) Scripted() bool { return strings.HasSuffix(w.String(), "-scenarios") }

// WorkloadNamed finds a workload by its name.
func WorkloadNamed(name string) (Workload, bool) {
	for _, w := range Workloads {
		if w.String() == name {
			return w, true
		}
	}
	return 0, false
}

var outcomeNames = [...]string{OK: "ok", Refused: "refused", Unknown: "unknown"}

// String is the outcome's name.
func (o Outcome) String() string { return outcomeNames[min(int(o), len(outcomeNames)-1)] }

// Available returns the workloads that a run can have. Workers, Timers and scenarios need a simulation, and
// Permissions needs authentication.
func Available(simulated, authenticated bool) []Workload {
	return slices.DeleteFunc(slices.Clone(Workloads), func(w Workload) bool {
		return (w == Workers || w == Timers || w.Scripted()) && !simulated || w == Permissions && !authenticated
	})
}
