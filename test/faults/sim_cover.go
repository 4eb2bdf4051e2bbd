package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/sim"
)

// coverFile is the profile of a hunt, beside the directories of its runs.
const coverFile = ".cover.out"

// coverage measures which statements the runs of a hunt reach, if --cover is set.
type coverage struct {
	enabled bool
	reached sim.Coverage
	profile string
}

func (c *coverage) flag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.enabled, "cover", false, "measure which statements the runs reach, and write a profile")
}

// build builds the simulator into a directory.
func (c *coverage) build(ctx context.Context, dir string) (string, error) {
	if c.enabled {
		return sim.BuildCovered(ctx, dir)
	}
	return sim.Build(ctx, dir, nil)
}

// add counts the run in a directory, also after an interrupt. Calls must not overlap.
func (c *coverage) add(ctx context.Context, dir string, totals *report.Hunt) error {
	if !c.enabled {
		return nil
	}
	if c.reached == nil {
		c.reached, c.profile = sim.Coverage{}, filepath.Join(filepath.Dir(dir), coverFile)
	}
	if err := c.reached.Add(context.WithoutCancel(ctx), dir); err != nil {
		return err
	}
	totals.Coverage = c.reached.Percent()
	return c.reached.Write(c.profile)
}

func (c *coverage) print() {
	if len(c.reached) > 0 {
		fmt.Printf("%vdetails: go tool cover -func %s\n", c.reached, c.profile)
	}
}
