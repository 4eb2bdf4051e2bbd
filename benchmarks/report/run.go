// Package report stores what was measured, and shows it as text and as RESULTS.md.
package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/workload"
)

const runFile, pageFile = "results.json", "RESULTS.md"

// Measured has one result per pair, by workload and system.
type Measured map[string]map[string][]measure.Result

// Run is the measurement of one commit, as results.json stores it.
type Run struct {
	Commit  string `json:"commit"`
	Date    string `json:"date"`
	Machine string `json:"machine"`
	Pairs   int    `json:"pairs"`
	// Versions are by system.
	Versions map[string]string `json:"versions"`
	Measured Measured          `json:"measured"`
	// Added says how the workloads were measured that are newer than the run, by the title of their section.
	Added map[string]string `json:"added,omitempty"`
}

// Open reads the run in a directory. Without a file it is empty.
func Open(dir string) (*Run, error) {
	r := &Run{}
	raw, err := os.ReadFile(filepath.Join(dir, runFile))
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return nil, err
	}
	return r, json.Unmarshal(raw, r)
}

// PageWorkloads returns the workloads of RESULTS.md.
func PageWorkloads() (all []workload.Workload) {
	for _, section := range workload.Page() {
		all = append(all, section.Workloads...)
	}
	return all
}

// Missing returns the workloads of RESULTS.md that the run lacks.
func (r *Run) Missing() []workload.Workload {
	return slices.DeleteFunc(PageWorkloads(), func(w workload.Workload) bool { return !r.lacks(w) })
}

// Extend records that the missing workloads are measured at another commit.
func (r *Run) Extend(commit, date, machine string) {
	if r.Added == nil {
		r.Added = make(map[string]string)
	}
	for _, section := range workload.Page() {
		var names []string
		for _, w := range section.Workloads {
			if r.lacks(w) {
				names = append(names, "`"+w.Name+"`")
			}
		}
		measured := fmt.Sprintf("measured commit `%s` on %s, on %s.", commit, date, machine)
		if len(names) == len(section.Workloads) {
			r.Added[section.Title] = "This section " + measured
		} else if len(names) > 0 {
			r.Added[section.Title] = strings.TrimSpace(r.Added[section.Title] + "\n" + strings.Join(names, ", ") + " " + measured)
		}
	}
}

func (r *Run) lacks(w workload.Workload) bool { return r.Measured[w.Name] == nil }

// Write stores the run in a directory. If it is complete, Write also replaces RESULTS.md and its plot.
func (r *Run) Write(dir string) error {
	raw, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644) }
	if err := write(runFile, string(raw)+"\n"); err != nil || len(r.Missing()) > 0 {
		return err
	}
	return errors.Join(write(pageFile, r.page()), write(plotFile, plot(PageWorkloads(), r.Measured)))
}
