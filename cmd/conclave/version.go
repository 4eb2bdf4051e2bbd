package main

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/version"
)

func newVersionCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary",
		Args:  cli.Args(),
		RunE:  func(*cobra.Command, []string) error { return printVersion(a) },
	}
}

func printVersion(a *cli.App) error {
	platform := runtime.GOOS + "/" + runtime.GOARCH
	return a.PrintOne(
		map[string]string{"version": version.Version, "commit": version.Commit(), "go": runtime.Version(), "platform": platform},
		fmt.Sprintf("conclave %s (%s, %s)\ncommit %s", version.Version, runtime.Version(), platform, version.Commit()),
		[]string{"VERSION", "GO", "PLATFORM", "COMMIT"}, version.Version, runtime.Version(), platform, version.Commit())
}
