package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/test/rig/manual"
)

var (
	fencedBlock = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```")
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	// binaryCall matches the binary where a command starts, and captures its arguments.
	binaryCall = regexp.MustCompile(`(?m)(?:^\s*(?:\$ |\w+=\S+ )?|[(|;&{'] ?|-- |sudo |until |do )(?:bin/)?conclave ([^\n|;&#)<>]*)`)
	flagWord   = regexp.MustCompile(`^--([a-z][a-z0-9-]*)`)
	plainWord  = regexp.MustCompile(`^[a-z][a-z-]*$`)
	// testPages are about the flags of test programs, which they name without a command.
	testPages = []string{"fault-testing.md", "simulation.md", "testing.md"}
	// otherFlags appear without a command. They belong to other programs, or are former names that the changelog mentions.
	otherFlags = strings.Fields("etcd-prefix force-confold preload quorum workers hold log-output set-file queue-name concurrency batch backend reload")
)

// wrongArguments returns why arguments name no command or flag, or "".
func wrongArguments(root *cobra.Command, arguments string) string {
	words := strings.Fields(arguments)
	if end := slices.Index(words, "--"); end >= 0 {
		words = words[:end]
	}
	cmd, rest, _ := root.Find(words) // it fails only for commands without Args
	for i := 0; i < len(rest); i++ {
		m := flagWord.FindStringSubmatch(rest[i])
		switch {
		case m == nil && cmd.HasSubCommands() && plainWord.MatchString(rest[i]):
			return cmd.CommandPath() + " has no command " + rest[i]
		case m == nil || m[1] == "help":
		case cmd.Flag(m[1]) == nil:
			return cmd.CommandPath() + " has no flag " + m[0]
		case cmd.Flag(m[1]).NoOptDefVal == "" && rest[i] == m[0]:
			i++ // its value
		}
	}
	return ""
}

// wrongUses returns the commands and flags on a page that do not exist. A code span may omit the binary's
// name if it has a flag, and may consist of flags alone.
func wrongUses(root *cobra.Command, page string, bareFlags bool) (wrong []string) {
	var commands []string
	find := func(code string) {
		for _, m := range binaryCall.FindAllStringSubmatch(strings.ReplaceAll(code, "\\\n", ""), -1) {
			commands = append(commands, m[1])
		}
	}
	for _, block := range fencedBlock.FindAllStringSubmatch(page, -1) {
		if slices.Contains([]string{"", "sh", "bash", "console"}, block[1]) {
			find(block[2])
		}
	}
	known := slices.Clone(otherFlags)
	eachCommand(root, func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })
	})
	for _, span := range codeSpan.FindAllStringSubmatch(fencedBlock.ReplaceAllString(page, ""), -1) {
		code := strings.Join(strings.Fields(span[1]), " ")
		first, _, _ := strings.Cut(code, " ")
		m := flagWord.FindStringSubmatch(code)
		switch cmd, _, _ := root.Find([]string{first}); {
		case m != nil && bareFlags && m[1] != "help" && !strings.HasSuffix(m[1], "-") && !slices.Contains(known, m[1]):
			wrong = append(wrong, "no command has the flag "+m[0])
		case cmd != root && first != "etcd" && strings.Contains(code, " --"):
			commands = append(commands, code)
		default:
			find(code)
		}
	}
	for _, command := range commands {
		if why := wrongArguments(root, command); why != "" {
			wrong = append(wrong, why)
		}
	}
	return wrong
}

func TestWrongUses(t *testing.T) {
	page := "`conclave snapshot backup`, `--no-such`, `queue put --fil`, `--ttl 5s`, `kubectl -n conclave apply`\n" +
		"```sh\nid=$(conclave lease give 30s)\nconclave lock a \\\n  --slot 3 -- sh --norc\nconclave --user root role lisst\n```\n"
	want := []string{
		"no command has the flag --no-such", "conclave lease has no command give", "conclave lock has no flag --slot",
		"conclave role has no command lisst", "conclave snapshot has no command backup", "conclave queue put has no flag --fil",
	}
	if got := wrongUses(newRootCommand(cli.New(nil, nil, nil, nil)), page, true); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestManualNamesOnlyExistingCommands(t *testing.T) { manual.EachVersion(t, checkCommandNames) }

func checkCommandNames(t *testing.T, v manual.Version) {
	root := newRootCommand(cli.New(nil, nil, nil, nil))
	for _, pattern := range []string{"README.md", "SECURITY.md", "CHANGELOG.md", "clients/*/README.md", "docs/*.md", "docs/*/*.md", "docs/*/*/*.md"} {
		pages, err := filepath.Glob(filepath.Join(v.Root, pattern))
		if err != nil || len(pages) == 0 {
			t.Fatalf("no page matches %s (%v)", pattern, err)
		}
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			for _, why := range wrongUses(root, string(text), !slices.Contains(testPages, filepath.Base(page))) {
				if !v.Excepts(why) {
					t.Errorf("%s: %s", page, why)
				}
			}
		}
	}
}
