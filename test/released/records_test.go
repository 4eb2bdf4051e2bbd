package released

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// CLI commands whose output survives a backup of keys, of a namespace, of a cluster, and an upgrade.
var (
	keyLooks       = [][]string{{"get", "--prefix", "fixed/"}}
	namespaceLooks = slices.Concat(keyLooks, [][]string{
		{"get", "--rev", "3", "fixed/a"},
		{"queue", "peek", "jobs"},
		{"queue", "peek", "jobs", "--state", "dead"},
		{"queue", "peek", "jobs", "--state", "delayed"},
	})
	clusterLooks = slices.Concat(namespaceLooks, [][]string{{"get", "-n", "billing", "invoice"}})
	looks        = slices.Concat(clusterLooks, [][]string{{"mutex", "show", "held"}, {"service", "list", "web"}})
)

// populate creates the records that looks show, with a CLI binary.
func (c *cluster) populate(cli string) {
	c.Helper()
	c.must(cli, "put", "fixed/a", "first")
	c.must(cli, "put", "fixed/a", "second")
	lease := c.must(cli, "lease", "grant", "1h")
	c.must(cli, "put", "--lease", lease, "fixed/leased", "x")
	c.must(cli, "namespace", "create", "billing")
	c.must(cli, "put", "-n", "billing", "invoice", "42")
	c.must(cli, "queue", "put", "jobs", "ready")
	c.must(cli, "queue", "put", "jobs", "later", "--delay", "5h")
	dead := c.must(cli, "queue", "put", "jobs", "dead")
	c.must(cli, "queue", "bury", "jobs", dead, "--reason", "a bad address")
	for _, args := range [][]string{
		{"lock", "held", "--ttl", "20s", "--", "sleep", "600"},
		{"service", "register", "web", "10.0.0.7:80", "--ttl", "20s", "--", "sleep", "600"},
	} {
		holder, err := launch.Start(c.command(cli, args...))
		if err != nil {
			c.Fatal(err)
		}
		c.Cleanup(func() { _, _ = holder.End(syscall.SIGTERM) })
	}
	testkit.Until(c, launch.Patience, "the lock and the registration", func() bool {
		return strings.Contains(c.must(cli, "mutex", "show", "held", "-w", "json"), `"token"`) &&
			strings.Contains(c.must(cli, "service", "list", "web"), "10.0.0.7:80")
	})
}

// record runs CLI commands and returns the fields of their outputs.
func (c *cluster) record(cli string, commands [][]string, flags ...string) map[string]any {
	c.Helper()
	all := map[string]any{}
	for _, command := range commands {
		found := fields(c.must(cli, slices.Concat(command, flags, []string{"-w", "json"})...))
		if len(found) == 0 {
			c.Fatalf("%v shows nothing", command)
		}
		for path, value := range found {
			all[fmt.Sprint(command, " ", path)] = value
		}
	}
	return all
}

// unchanged checks that every field of before has the same value in after.
func (c *cluster) unchanged(before, after map[string]any) {
	c.Helper()
	for path, want := range before {
		if got := after[path]; fmt.Sprint(got) != fmt.Sprint(want) {
			c.Errorf("%s is %v, and was %v", path, got, want)
		}
	}
}

// passing are the fields that change while nobody does anything.
var passing = []string{"revision", "ttl", "remaining", "expires", "deadline", "age", "clock", "due_in"}

// fields returns the fields of JSON by their paths.
func fields(text string) map[string]any {
	out := map[string]any{}
	var walk func(path string, value any)
	walk = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for key, below := range value {
				if !slices.ContainsFunc(passing, func(p string) bool { return key == p || strings.Contains(key, p) && p != "revision" }) {
					walk(path+"."+key, below)
				}
			}
		case []any:
			for i, below := range value {
				walk(fmt.Sprintf("%s[%d]", path, i), below)
			}
		default:
			out[path] = value
		}
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	for n := 0; ; n++ { // one value a line
		var value any
		if decoder.Decode(&value) != nil {
			return out
		}
		walk(fmt.Sprint(n), value)
	}
}
