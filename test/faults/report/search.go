package report

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/planted"
	"github.com/conclavehq/conclave/test/faults/spec"
)

// Search is how long it took to find a planted bug.
type Search struct {
	Plant   string `yaml:"tag"`
	Bug     string `yaml:"name"`
	Fault   string `yaml:"fault"`
	Control bool   `yaml:"control,omitempty"`
	// Simulated says that the runs were unmodified draws. Took is then the CPU time of a hunt up to the end of Seed.
	Simulated bool `yaml:"simulated,omitempty"`
	// Commit is of the source that ran; "" = not known.
	Commit string `yaml:"commit,omitempty"`
	// Expected names the workloads that should find it; "" = not said.
	Expected string `yaml:"expected,omitempty"`
	// Took is from the first run's begin to the verdict of the one that found it;
	// 0 = not found. Seed is that run's, Runs how many there were, and Broken how many
	// of them the harness could not do, which found nothing.
	Took   time.Duration `yaml:"took"`
	Seed   uint64        `yaml:"seed"`
	Runs   int           `yaml:"runs"`
	Broken int           `yaml:"broken,omitempty"`
	// By are the workloads that found it, and Proof is the first sentence.
	By    []string `yaml:"by,flow"`
	Proof string   `yaml:"proof"`
}

// Found takes over what a run found; the paths in it are those in the run's directory.
func (s *Search) Found(r *Result, dir string) {
	for _, c := range r.Cells {
		if c.Violations == 0 {
			continue
		}
		s.By = append(s.By, c.Workload)
		if s.Proof == "" && len(c.Proof) > 0 {
			s.Proof = c.Proof[0]
		}
	}
	if len(r.Failures) > 0 { // the checkers may only have noticed that the run ended early
		s.By, s.Proof = append(s.By, "the run itself"), r.Failures[0]
	}
	s.Proof = strings.ReplaceAll(s.Proof, dir+"/", "")
}

var word = regexp.MustCompile(`\w+(-scenarios)?`)

// expected are the workloads that a sentence names, "harness" included; "all" says
// that any will do, as does a sentence that names none.
func expected(sentence string) (names map[string]bool, any bool) {
	names = map[string]bool{}
	for _, name := range word.FindAllString(strings.ToLower(sentence), -1) {
		_, known := history.WorkloadNamed(name)
		if known || name == history.Harness.String() {
			names[name] = true
		}
		any = any || name == "all"
	}
	return names, any || len(names) == 0
}

// Workloads returns those that should find the bug, or nil if any may.
func (s *Search) Workloads() (list []history.Workload) {
	names, any := expected(s.Expected)
	for _, w := range history.Workloads {
		if !any && names[w.String()] {
			list = append(list, w)
		}
	}
	return list
}

// Elsewhere tells whether none of the workloads that should find it did, so that it
// may have been something else that was found.
func (s *Search) Elsewhere() bool {
	names, any := expected(s.Expected)
	return s.Took > 0 && !any && !slices.ContainsFunc(s.By, func(name string) bool { return names[name] })
}

// where tells who found it, and who should have if that was another one.
func (s *Search) where() string {
	text := strings.Join(s.By, ", ")
	if s.Elsewhere() {
		text += " (**elsewhere**; expected: " + s.Expected + ")"
	}
	return text
}

// String tells it in a line.
func (s *Search) String() string {
	if s.Took == 0 {
		return fmt.Sprintf("NOT FOUND  %s  %s, in %d runs, of which %d were broken", s.Plant, s.Bug, s.Runs, s.Broken)
	}
	return fmt.Sprintf("found      %s  %s: after %v under %s (seed %d) in %s: %s", s.Plant, s.Bug, s.Took, s.Fault, s.Seed, s.where(), s.Proof)
}

// Write writes it to a file.
func (s *Search) Write(path string) error { return spec.Write(path, s) }

// ReadSearch reads one. Where it does not say what was expected, the plant does.
func ReadSearch(path string) (*Search, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var s Search
	err = yaml.Unmarshal(text, &s)
	for _, plant := range planted.All {
		if plant.Name == s.Plant {
			s.Expected = cmp.Or(s.Expected, plant.Workloads)
		}
	}
	return &s, err
}

// MutantLimit is the CPU time within which drawn runs must find a mutant for it to count.
const MutantLimit = 10 * time.Minute

// searches writes the table of planted bugs.
func searches(w *strings.Builder, all []*Search) {
	if len(all) == 0 {
		return
	}
	found, bugs, rows := 0, 0, ""
	for _, s := range all {
		verdict := "**not found**"
		switch {
		case s.Took > 0:
			verdict = s.Took.String()
		case s.Broken > 0:
			verdict += fmt.Sprintf("; %d of %d runs were broken", s.Broken, s.Runs)
		}
		if !s.Control {
			if bugs++; s.Simulated && s.Took > 0 && s.Took <= MutantLimit {
				found++
			}
		}
		if !s.Simulated {
			verdict += " in real runs of " + s.Fault
		}
		rows += fmt.Sprintf("| %s | %s | %s | %d | %s | %s |\n", s.Commit, s.Plant, s.Bug, s.Runs, verdict, s.where())
	}
	_, _ = fmt.Fprintf(w, "\n## Mutants\n\nEach mutant gets the unmodified draws of one hunt ([method](../../docs/contributing/simulation.md#mutants)). The time is the CPU time\n"+
		"of that hunt up to a draw that fails with the mutant. An earlier draw may fail too. Some checks were written or improved\n"+
		"for these mutants, so expect a lower share of unknown bugs.\n\n"+
		"**The draws of %.0f CPU minutes found %d of %d mutants.**%s\n\n"+
		"| commit | name | bug | runs tried | found within | by |\n|---|---|---|---:|---:|---|\n%s",
		MutantLimit.Minutes(), found, bugs, unmeasured(all), rows)
}

// unmeasured returns a sentence about the mutants without a search, if there are any.
func unmeasured(all []*Search) string {
	missing := slices.DeleteFunc(slices.Clone(planted.All), func(p planted.Plant) bool {
		return p.Control || slices.ContainsFunc(all, func(s *Search) bool { return s.Plant == p.Name })
	})
	if len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf(" The other %d have not been measured with these draws.", len(missing))
}
