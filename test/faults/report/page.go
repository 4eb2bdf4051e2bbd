package report

import (
	"fmt"
	"io"
	"strings"

	"github.com/conclavehq/conclave/test/faults/fault"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/spec"
)

const preface = `# Scorecard

Results of the [fault harness](../../docs/contributing/fault-testing.md). Each row names the commit that ran; those of
earlier releases are in the git history. ` + "`go run ./test/faults grid --record`" + ` writes this page and
[scorecard.yaml](scorecard.yaml), which has the exact numbers.

A release needs a hunt of two wall-clock hours, and a real run of every fault.

## Real runs

`

const legend = `
An operation is a call or an event. *Recovery* is the time from the end of an injection to the next acknowledged
write, as the highest p99 of the runs. The [faults](#faults) of one row took turns.

`

// realWorkloads are those of a real run in the production profile.
var realWorkloads = history.Available(false, true)

// Page writes the card for people.
func (c *Card) Page(w io.Writer) error {
	var text strings.Builder
	text.WriteString(preface)
	c.totals(&text)
	text.WriteString(legend)
	c.byFault(&text)
	c.byWorkload(&text)
	hunts(&text, c.Hunts)
	searches(&text, c.Planted)
	guarantees(&text)
	faults(&text)
	_, err := io.WriteString(w, text.String())
	return err
}

func (c *Card) totals(w *strings.Builder) {
	var operations int64
	injections, violations, inconclusive := 0, 0, 0
	for _, r := range c.Rows {
		operations, injections = operations+sum(r.Operations), injections+r.Injections
		violations, inconclusive = violations+sum(r.Violations), inconclusive+sum(r.Inconclusive)
	}
	w.WriteString("| runs | passed | hours | faults | injections | operations checked | violations | inconclusive | node kills | cluster kills | node power losses | cluster power losses |\n")
	w.WriteString("|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|\n")
	_, _ = fmt.Fprintf(w, "| %d | %d | %.1f | %d of %d | %s | %s | %d | %d | %d | %d | %d | %d |\n",
		c.Runs, c.Passed, c.Hours, len(c.Faults), len(fault.All), thousands(int64(injections)), thousands(operations), violations, inconclusive,
		c.KillsOfOne, c.KillsOfAll, c.PowerLossesOfOne, c.PowerLossesOfAll)
	c.production(w)
	if o := outageOf(c.Outages); o.Times > 0 {
		_, _ = fmt.Fprintf(w, "\nFrom SIGKILL of the leader to the next write, %d times: p50 %s, p99 %s, max %s; %d times no write followed.\n",
			o.Times, outage(o.P50), outage(o.P99), outage(o.Max), o.Never)
	}
	c.Control.write(w)
}

// production writes the share of the runs in the production profile with all workloads.
func (c *Card) production(w *strings.Builder) {
	var runs, injections, operations int64
	for _, r := range c.Rows {
		if r.Profile == spec.Production && r.Workloads == len(realWorkloads) {
			runs, injections, operations = runs+int64(r.Runs), injections+int64(r.Injections), operations+sum(r.Operations)
		}
	}
	_, _ = fmt.Fprintf(w, "\nIn the production profile with all %d workloads: %d runs, %s injections, %s operations.\n",
		len(realWorkloads), runs, thousands(injections), thousands(operations))
}

// byFault writes a row for each fault.
func (c *Card) byFault(w *strings.Builder) {
	w.WriteString("| commit | fault | profile | workloads | runs | injections | recovery | operations checked |\n|---|---|---|---:|---:|---:|---:|---:|\n")
	for _, r := range c.Rows {
		_, _ = fmt.Fprintf(w, "| %s | %s | %s | %d | %s | %d | %s | %s |\n", strings.Join(r.Commits, ", "), title(r.Fault), r.Profile,
			r.Workloads, r.runs(), r.Injections, r.recovered(), checked(sum(r.Operations), sum(r.Violations), sum(r.Inconclusive)))
	}
}

// byWorkload writes a row for each workload that ran. The harness has one only if replicas differed or a node
// reported an error.
func (c *Card) byWorkload(w *strings.Builder) {
	w.WriteString("\n| workload | operations checked |\n|---|---:|\n")
	for _, workload := range append([]history.Workload{history.Harness}, realWorkloads...) {
		var operations int64
		name, ran, violations, inconclusive := workload.String(), false, 0, 0
		for _, r := range c.Rows {
			n, ok := r.Operations[name]
			ran, operations = ran || ok, operations+n
			violations, inconclusive = violations+r.Violations[name], inconclusive+r.Inconclusive[name]
		}
		if ran {
			_, _ = fmt.Fprintf(w, "| %s | %s |\n", name, checked(operations, violations, inconclusive))
		}
	}
}

// runs is how many there were, and how many of them passed if not all did.
func (r *Row) runs() string {
	if r.Passed == r.Runs {
		return fmt.Sprint(r.Runs)
	}
	return fmt.Sprintf("%d, **%d passed**", r.Runs, r.Passed)
}

// recovered is how long it took until writes came again.
func (r *Row) recovered() string {
	if r.Never > 0 {
		return fmt.Sprintf("%v, **%d never**", r.Recovery, r.Never)
	}
	return r.Recovery.String()
}

func checked(operations int64, violations, inconclusive int) string {
	text := thousands(operations)
	if violations > 0 {
		text += fmt.Sprintf(", **%d violations**", violations)
	}
	if inconclusive > 0 {
		text += fmt.Sprintf(", **%d inconclusive**", inconclusive)
	}
	return text
}

// title is the id of a fault with its name, or a list of faults as it is.
func title(id string) string {
	if f, ok := fault.Find(id); ok {
		return f.ID + " " + f.Name
	}
	return strings.ReplaceAll(id, ",", ", ")
}

// outage is a number of milliseconds in words.
func outage(ms int64) string {
	if ms < 0 {
		return "never"
	}
	return fmt.Sprint(ms, " ms")
}

func sum[N int | int64](of map[string]N) (n N) {
	for _, one := range of {
		n += one
	}
	return n
}

// thousands writes a number with commas.
func thousands(n int64) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
