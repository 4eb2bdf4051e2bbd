package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/test/faults/check"
	"github.com/conclavehq/conclave/test/faults/fault"
	"github.com/conclavehq/conclave/test/faults/workload"
)

// unchecked says why no fault test checks some guarantees.
var unchecked = []struct{ ids, why string }{
	{"A4", "It is decided before a node starts, so no fault affects it. `test/e2e/rights` calls every port of real nodes without credentials."},
	{"E12 M12 Q9", "They bound the cost of an operation, and computation takes no simulated time."},
	{"N3", "No fault gives a learner a limit of its own. The tests of `cluster` check it with real nodes."},
	{"R8 R9 V11", "They need an SQL server, which the simulator cannot host. `test/clients/database` checks them while it pauses and kills real processes."},
	{"U2", "It needs two releases in one cluster, which the simulator cannot host. `test/released` rolls real nodes back while clients write and hold locks."},
}

// checksByGuarantee returns the checkers, scenarios and faults that name each guarantee.
func checksByGuarantee() map[string][]string {
	all := make(map[string][]string)
	add := func(name string, ids []string) {
		for _, id := range ids {
			all[id] = append(all[id], name)
		}
	}
	for name, ids := range check.Proves() {
		add("`"+name+"`", ids)
	}
	for w, ids := range workload.Proves {
		add("workload "+w.String(), ids)
	}
	for _, s := range workload.Scenarios {
		add(s.Name, s.Proves)
	}
	for _, f := range slices.Concat(fault.All, fault.Simulated) {
		if f.Real {
			f.ID += " (real runs only)"
		}
		add(f.ID, f.Proves)
	}
	return all
}

// guarantees writes the guarantees that no fault test checks, and the checks of the others.
func guarantees(w *strings.Builder) {
	w.WriteString("\n## Guarantees\n\nThe fault harness does not check these [guarantees](../../docs/promises.md). Other tests do.\n\n| guarantees | why not |\n|---|---|\n")
	for _, u := range unchecked {
		_, _ = fmt.Fprintf(w, "| %s | %s |\n", strings.ReplaceAll(u.ids, " ", ", "), u.why)
	}
	checks := checksByGuarantee()
	_, _ = fmt.Fprintf(w, "\nThe other %d have a check, which may not cover each of their clauses. A name in code font is a checker of histories,\n"+
		"F16 is a [fault](#faults), and other names are scenarios, which run only in simulation.\n\n| guarantee | checked by |\n|---|---|\n", len(checks))
	byNumber := func(a, b string) int {
		return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	}
	for _, id := range slices.SortedFunc(maps.Keys(checks), byNumber) {
		_, _ = fmt.Fprintf(w, "| %s | %s |\n", id, strings.Join(slices.Sorted(slices.Values(checks[id])), ", "))
	}
}

// faults explains the IDs of the faults.
func faults(w *strings.Builder) {
	w.WriteString("\n## Faults\n\n| fault | what happens |\n|---|---|\n")
	for _, f := range slices.Concat(fault.All, fault.Simulated) {
		_, _ = fmt.Fprintf(w, "| %s | %s |\n", title(f.ID), f.What)
	}
}
