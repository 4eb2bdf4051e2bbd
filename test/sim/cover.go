package sim

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/test/sim/overlay"
)

// measuredTrees are the directories whose statements count, as far as the simulator links their packages.
var measuredTrees = []string{"recipes", "statemachine", "cluster", "rpc/auth", "sdk"}

// total is the name of the figure for all measured trees.
const total = "total"

// BuildCovered is Build for a simulator that records in each run's directory which statements it has
// executed. It is another binary, so a seed has the same spec but may take another course.
func BuildCovered(ctx context.Context, dir string) (string, error) {
	packages := []string{simulatorPackage} // it writes the counters
	for _, tree := range measuredTrees {
		packages = append(packages, module+tree+"/...")
	}
	binary := filepath.Join(dir, binaryFile+"-cover")
	return binary, overlay.Go(ctx, nil, "build", "-covermode=set", "-coverpkg="+strings.Join(packages, ","), "-o", binary, simulatorPackage)
}

// Coverage has the blocks of the measured trees, by their positions in the source.
type Coverage map[string]block

type block struct {
	statements int
	reached    bool
}

// Add merges what the run in a directory has reached.
func (c Coverage) Add(ctx context.Context, dir string) error {
	if found, err := filepath.Glob(filepath.Join(dir, "covmeta.*")); err != nil || len(found) == 0 {
		return fmt.Errorf("%s has no coverage data: use --cover without --binary", dir)
	}
	cmd := exec.CommandContext(ctx, "go", "tool", "covdata", "textfmt", "-i", ".", "-o", "cover.out")
	cmd.Dir = dir // -i would split its name at commas
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go tool covdata: %w: %s", err, bytes.TrimSpace(out))
	}
	profile, err := os.ReadFile(filepath.Join(dir, "cover.out"))
	if err != nil {
		return err
	}
	return c.merge(string(profile))
}

func (c Coverage) merge(profile string) error {
	for line := range strings.Lines(profile) {
		if treeOf(line) == "" {
			continue
		}
		var position string
		var statements, count int
		if _, err := fmt.Sscan(line, &position, &statements, &count); err != nil {
			return fmt.Errorf("the coverage profile has the line %q: %w", line, err)
		}
		c[position] = block{statements, c[position].reached || count > 0}
	}
	return nil
}

// treeOf returns the measured tree that has a position, or "".
func treeOf(position string) string {
	for _, tree := range measuredTrees {
		if strings.HasPrefix(position, module+tree+"/") {
			return tree
		}
	}
	return ""
}

// count returns the statements of a tree or of the total.
func (c Coverage) count(tree string) (reached, all int) {
	for position, b := range c {
		if tree != total && tree != treeOf(position) {
			continue
		}
		if all += b.statements; b.reached {
			reached += b.statements
		}
	}
	return reached, all
}

// Percent returns the share of reached statements for each tree and for "total", rounded down to a tenth.
func (c Coverage) Percent() map[string]float64 {
	shares := make(map[string]float64)
	for _, tree := range append(slices.Clone(measuredTrees), total) {
		reached, all := c.count(tree)
		shares[tree] = math.Floor(1000*float64(reached)/float64(max(all, 1))) / 10
	}
	return shares
}

// String returns a line for each tree, and one for the total.
func (c Coverage) String() string {
	var text []byte
	shares := c.Percent()
	for _, tree := range append(slices.Clone(measuredTrees), total) {
		reached, all := c.count(tree)
		text = fmt.Appendf(text, "%-12s %5.1f%%  %5d of %5d statements\n", tree, shares[tree], reached, all)
	}
	return string(text)
}

// Write writes a profile for `go tool cover`.
func (c Coverage) Write(path string) error {
	text := []byte("mode: set\n")
	for _, position := range slices.Sorted(maps.Keys(c)) {
		count := 0
		if c[position].reached {
			count = 1
		}
		text = fmt.Appendln(text, position, c[position].statements, count)
	}
	return os.WriteFile(path, text, 0o644)
}
