package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/conclavehq/conclave/test/faults/spec"
)

// Card is what many runs came to, as scorecard.yaml keeps it.
type Card struct {
	// Runs are all of them, Passed those in which nothing was wrong, nothing undecided
	// and the harness did its work. A run that was not judged counts for nothing else.
	Runs   int `yaml:"runs"`
	Passed int `yaml:"passed"`
	// Hours are how long the clusters ran.
	Hours float64 `yaml:"hours"`
	// Faults are those that did harm in some run.
	Faults []string `yaml:"faults,flow"`
	// KillsOfOne and KillsOfAll are the injections of F01 and F02, PowerLossesOfOne and
	// PowerLossesOfAll those of F14 and F15, alone or among other faults.
	KillsOfOne       int `yaml:"kills_of_one"`
	KillsOfAll       int `yaml:"kills_of_all"`
	PowerLossesOfOne int `yaml:"power_losses_of_one"`
	PowerLossesOfAll int `yaml:"power_losses_of_all"`
	// Outages are the milliseconds from each kill of a leader (F01) to the next write, or -1 if none
	// followed. The card keeps every sample, because percentiles cannot be merged.
	Outages []int64 `yaml:"outages,flow,omitempty"`
	Control Control `yaml:"control"`
	// Rows are sorted by fault.
	Rows []*Row `yaml:"rows"`
	// Hunts are the simulated runs. The fields above count only real ones.
	Hunts []*Hunt `yaml:"hunts,omitempty"`
	// Planted are the searches for planted bugs.
	Planted []*Search `yaml:"planted,omitempty"`
}

// Outage is a distribution in milliseconds, in which -1 stands for one that did not end
// and is the longest.
type Outage struct {
	Times         int
	P50, P99, Max int64
	// Never counts those that did not end.
	Never int
}

// Row is all runs of one fault, or of several faults that took turns, with the same
// profile and workloads.
type Row struct {
	Fault   string `yaml:"fault"`
	Profile string `yaml:"profile"`
	// Workloads is how many ran in each run.
	Workloads  int `yaml:"workloads"`
	Runs       int `yaml:"runs"`
	Passed     int `yaml:"passed"`
	Injections int `yaml:"injections"`
	// Recovery is the greatest p99 of the runs, Never the number of injections after
	// which no write was acknowledged.
	Recovery time.Duration `yaml:"recovery"`
	Never    int           `yaml:"never,omitempty"`
	// Commits are those that ran, Again is the command that repeats the first run.
	Commits []string `yaml:"commits,flow"`
	Again   string   `yaml:"again"`
	// Operations, Violations and Inconclusive are by workload, as in Cell.
	Operations   map[string]int64 `yaml:"operations,flow"`
	Violations   map[string]int   `yaml:"violations,flow,omitempty"`
	Inconclusive map[string]int   `yaml:"inconclusive,flow,omitempty"`
}

// rowKey is what the runs of a row have in common.
type rowKey struct {
	fault, profile string
	workloads      int
}

func (row *Row) key() rowKey { return rowKey{row.Fault, row.Profile, row.Workloads} }

// Sum makes a card of runs and of searches for planted bugs.
func Sum(results []*Result, searches []*Search) *Card {
	c := &Card{Runs: len(results), Planted: searches}
	rows := map[rowKey]*Row{}
	harm := map[string]int{}
	var took time.Duration
	for _, r := range results {
		if r.Unjudged != "" {
			continue
		}
		key := rowKey{r.Spec.Fault, cmp.Or(r.Spec.Profile, spec.Open), r.workloads()} // older results name no profile
		row := rows[key]
		if row == nil {
			row = &Row{
				Fault: key.fault, Profile: key.profile, Workloads: key.workloads, Again: r.Spec.Command(),
				Operations: map[string]int64{}, Violations: map[string]int{}, Inconclusive: map[string]int{},
			}
			rows[key], c.Rows = row, append(c.Rows, row)
		}
		row.add(r)
		took += r.Took
		if r.Spec.Fault == "F01" {
			c.Outages = append(c.Outages, r.Outages...)
		}
		for id, n := range r.ByFault {
			harm[id] += n
		}
		c.Control.add(r.Notes)
	}
	slices.SortStableFunc(c.Rows, func(a, b *Row) int { return cmp.Compare(a.Fault, b.Fault) })
	for _, row := range c.Rows {
		c.Passed += row.Passed
	}
	maps.DeleteFunc(harm, func(_ string, n int) bool { return n == 0 })
	c.Faults = slices.Sorted(maps.Keys(harm))
	c.Hours = math.Round(took.Hours()*10) / 10
	c.KillsOfOne, c.KillsOfAll, c.PowerLossesOfOne, c.PowerLossesOfAll = harm["F01"], harm["F02"], harm["F14"], harm["F15"]
	return c
}

// Renew takes over searches, in the place of those for the same bugs.
func (c *Card) Renew(searches []*Search) {
	c.Planted = slices.DeleteFunc(c.Planted, func(old *Search) bool {
		return slices.ContainsFunc(searches, func(s *Search) bool { return s.Plant == old.Plant })
	})
	c.Planted = append(c.Planted, searches...)
	slices.SortFunc(c.Planted, func(a, b *Search) int { return cmp.Compare(a.Plant, b.Plant) })
}

// Join adds the runs of another card. It fails if both have runs of the same faults at one commit,
// because the totals might then count a run twice.
func (c *Card) Join(more *Card) error {
	for _, row := range more.Rows {
		for _, commit := range row.Commits {
			if slices.ContainsFunc(c.Rows, func(old *Row) bool { return old.key() == row.key() && slices.Contains(old.Commits, commit) }) {
				return fmt.Errorf("the scorecard already has runs of %s at %s: name only the new runs", row.Fault, commit)
			}
		}
	}
	if err := c.AddHunts(more.Hunts); err != nil {
		return err
	}
	c.Runs, c.Passed, c.Hours = c.Runs+more.Runs, c.Passed+more.Passed, math.Round(10*(c.Hours+more.Hours))/10
	c.Faults = slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.Faults, more.Faults))))
	c.Outages = append(c.Outages, more.Outages...)
	c.KillsOfOne, c.KillsOfAll = c.KillsOfOne+more.KillsOfOne, c.KillsOfAll+more.KillsOfAll
	c.PowerLossesOfOne, c.PowerLossesOfAll = c.PowerLossesOfOne+more.PowerLossesOfOne, c.PowerLossesOfAll+more.PowerLossesOfAll
	c.Control.Lost, c.Control.Updates = c.Control.Lost+more.Control.Lost, c.Control.Updates+more.Control.Updates
	c.Control.GuardedLost, c.Control.GuardedUpdates = c.Control.GuardedLost+more.Control.GuardedLost, c.Control.GuardedUpdates+more.Control.GuardedUpdates
	c.Rows = append(c.Rows, more.Rows...)
	slices.SortStableFunc(c.Rows, func(a, b *Row) int { return cmp.Compare(a.Fault, b.Fault) })
	return nil
}

func (row *Row) add(r *Result) {
	row.Runs++
	if r.Verdict == Passed {
		row.Passed++
	}
	row.Injections += r.Injections
	row.Recovery, row.Never = max(row.Recovery, r.Recovery.P99), row.Never+r.Recovery.Never
	if !slices.Contains(row.Commits, r.Commit) {
		row.Commits = append(row.Commits, r.Commit)
	}
	for _, c := range r.Cells {
		row.Operations[c.Workload] += c.Operations
		if c.Violations > 0 {
			row.Violations[c.Workload] += c.Violations
		}
		if c.Inconclusive > 0 {
			row.Inconclusive[c.Workload] += c.Inconclusive
		}
	}
}

func outageOf(times []int64) (o Outage) {
	n := len(times)
	if n == 0 {
		return o
	}
	// As unsigned numbers those that did not end come last.
	times = slices.SortedFunc(slices.Values(times), func(a, b int64) int { return cmp.Compare(uint64(a), uint64(b)) })
	for _, ms := range times {
		if ms < 0 {
			o.Never++
		}
	}
	o.Times, o.P50, o.P99, o.Max = n, times[n/2], times[min(n-1, n*99/100)], times[n-1]
	return o
}

// Write writes the card to a file.
func (c *Card) Write(path string) error { return spec.Write(path, c) }

// ReadCard reads a card.
func ReadCard(path string) (*Card, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var c Card
	if err = spec.Decode(text, &c); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &c, nil
}
