package main

import (
	"io"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
)

// Every suggested equivalent exists, and is destructive only if the original command is.
func TestWordsOfOtherTools(t *testing.T) {
	root := newRootCommand(cli.New(nil, io.Discard, io.Discard, nil))
	for word, here := range equivalents {
		for command := range strings.SplitSeq(here, ", ") {
			words := strings.Fields(command)
			if words[0] != "conclave" {
				continue // a tool that works here, too
			}
			found, rest, err := root.Find(words[1:])
			if err != nil || found == root || found.HasSubCommands() && len(rest) > 0 {
				t.Errorf("%s leads to %q, which is no command: %v", word, command, err)
			}
			if cli.IsDestructive(found.Name()) && !strings.Contains(word, "delete") {
				t.Errorf("%s leads to %q, which deletes something", word, command)
			}
		}
	}
}
