package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/run"
)

// The scorecard of the repository, as data and as a page, in home.
const (
	home     = "test/faults"
	cardFile = "scorecard.yaml"
	pageFile = "SCORECARD.md"
)

func gridCommand() *cobra.Command {
	record, add := false, false
	cmd := &cobra.Command{
		Use:   "grid [RUN...] [hunt-SEED-TIME.yaml...] [SEARCH.yaml...]",
		Short: "Show what came of runs, by fault and workload",
		Long: `Prints a page about runs and searches for planted bugs. Without any, it is about those
that ` + home + `/` + cardFile + ` has. --record keeps them there, instead of what it had, and
writes the page beside it; with --add, runs of other faults or commits join those that are there. Searches
without a run only take the place of those for the same bugs, and hunts without a run are added.`,
		Example: `  go run ./test/faults grid runs/*
  go run ./test/faults grid --record runs/* planted/*.yaml   # of planted --out planted`,
		RunE: func(_ *cobra.Command, paths []string) error {
			if add && !record {
				return errors.New("--add is for --record")
			}
			if record {
				return recordTable(home, paths, add)
			}
			return table(os.Stdout, home, paths)
		},
	}
	cmd.Flags().BoolVar(&record, "record", false, "write "+home+"/"+cardFile+" and "+pageFile)
	cmd.Flags().BoolVar(&add, "add", false, "with --record: keep the runs that are recorded")
	return cmd
}

// table writes the page about runs, or about the recorded ones if there is no path. What
// cannot be read does not keep the others from it.
func table(to io.Writer, home string, paths []string) error {
	card, failed := cardOf(home, paths)
	if card == nil {
		return failed
	}
	return errors.Join(card.Page(to), failed)
}

// recordTable writes the scorecard in a directory. It is about all of the runs or stays
// as it is. If add is set, the recorded runs stay in it.
func recordTable(home string, paths []string, add bool) error {
	card, err := cardOf(home, paths)
	if err != nil {
		return err
	}
	if card.Runs == 0 || add {
		kept, err := report.ReadCard(filepath.Join(home, cardFile))
		if err != nil {
			return err
		}
		if err := kept.Join(card); err != nil {
			return err
		}
		kept.Renew(card.Planted)
		card = kept
	}
	if err = card.Write(filepath.Join(home, cardFile)); err != nil {
		return err
	}
	page, err := os.Create(filepath.Join(home, pageFile))
	if err != nil {
		return err
	}
	return errors.Join(card.Page(page), page.Close())
}

// cardOf sums up what can be read; nil if nothing can.
func cardOf(home string, paths []string) (*report.Card, error) {
	if len(paths) == 0 {
		return report.ReadCard(filepath.Join(home, cardFile))
	}
	var results []*report.Result
	var searches []*report.Search
	var hunts []*report.Hunt
	var failed error
	for _, path := range paths {
		if strings.HasPrefix(filepath.Base(path), huntPrefix) {
			h, err := report.ReadHunt(path)
			if failed = errors.Join(failed, err); err == nil {
				hunts = append(hunts, h)
			}
			continue
		}
		if filepath.Ext(path) == ".yaml" {
			s, err := report.ReadSearch(path)
			if err != nil {
				failed = errors.Join(failed, err)
				continue
			}
			searches = append(searches, s)
			continue
		}
		r, err := report.Read(filepath.Join(path, run.ResultFile))
		if err == nil && r.Spec.Sim != nil {
			err = errors.New(path + " is a simulated run: pass the file of its hunt instead")
		}
		if err != nil {
			failed = errors.Join(failed, err)
			continue
		}
		results = append(results, r)
	}
	if len(results)+len(searches)+len(hunts) == 0 {
		return nil, failed
	}
	card := report.Sum(results, searches)
	return card, errors.Join(failed, card.AddHunts(hunts))
}
