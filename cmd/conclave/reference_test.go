package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
)

// The CLI reference mentions every command and every global flag.
func TestReferenceIsComplete(t *testing.T) {
	const path = "../../docs/cli.md"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	require := func(text string) {
		if !regexp.MustCompile(regexp.QuoteMeta(text) + `[^\w-]`).Match(page) {
			t.Errorf("%s does not mention %q", path, text)
		}
	}
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		if !cmd.IsAvailableCommand() || strings.HasPrefix(cmd.CommandPath(), "conclave completion ") {
			return
		}
		require(cmd.CommandPath())
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	root := newRootCommand(cli.New(nil, nil, nil, nil))
	visit(root)
	root.PersistentFlags().VisitAll(func(f *pflag.Flag) { require("--" + f.Name) })
}
