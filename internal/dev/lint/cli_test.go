package lint

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

const cliRoot = "cmd/conclave/internal/"

// cliLayers are the packages below the command groups, lowest first. Each may import those before
// it, and every group may import all of them.
var cliLayers = []string{"runner/process", "runner/keeper", "output", "capacity", "cli", "runner"}

// cliGroups lists the command groups, and the other groups and helpers that each may import.
var cliGroups = map[string][]string{
	"admin": nil, "apply": nil, "auth": nil, "bench": nil, "counter": nil, "election": nil, "founded": nil,
	"kv": nil, "mutex": nil, "outbox": nil, "partition": nil, "rate": nil, "registry": nil,

	"barrier":  {"counter"}, // a gate is a counter
	"history":  {"mutex"},   // it completes their names
	"queue":    {"jobfile"},
	"server":   {"etcdimport/conversion", "profiles"},
	"snapshot": {"etcdimport/conversion", "etcdimport/etcddata", "etcdimport/etcdsource", "etcdimport/migrate"},
	"why":      {"barrier", "mutex", "queue", "rate"}, // it prints their resources as they do
}

// cliHelpers lists the packages that know nothing about the command line, and what each may import.
var cliHelpers = map[string][]string{
	"jobfile": nil, "profiles": nil,

	"etcdimport/conversion": {"etcdimport/etcddata"},
	"etcdimport/etcddata":   nil,
	"etcdimport/etcdsource": {"etcdimport/migrate"},
	"etcdimport/migrate":    nil,
}

// cliImports returns the CLI packages that a package may import.
func cliImports(name string) (allowed []string, known bool) {
	if i := slices.Index(cliLayers, name); i >= 0 {
		return cliLayers[:i], true
	}
	if others, ok := cliGroups[name]; ok {
		return slices.Concat(cliLayers, others), true
	}
	allowed, known = cliHelpers[name]
	return allowed, known
}

// Imports follow the order output ← capacity ← cli ← runner ← command groups ← main.
func TestCLIImportOrder(t *testing.T) {
	r := checkout(t)
	for _, s := range r.product() {
		name, ok := strings.CutPrefix(s.dir, cliRoot)
		if !ok {
			continue
		}
		allowed, known := cliImports(name)
		if !known {
			t.Errorf("%s: the import order does not cover %s; add it to internal/dev/lint/cli_test.go", s.path, s.dir)
			continue
		}
		for _, spec := range s.ast.Imports {
			if target, ok := strings.CutPrefix(importPath(spec), module+"/"+cliRoot); ok && !slices.Contains(allowed, target) {
				t.Errorf("%s: %s must not import %s, only %v; move shared code down into one of %v", r.at(spec), name, target, allowed, cliLayers)
			}
		}
	}
}

// Client commands use only the public API, and they build and test without the server.
func TestCLIClientsDoNotLinkTheServer(t *testing.T) {
	server := all(dragonboat, pebble, own("cluster/...", "embed/...", "node/...", "recipes/...", "rpc/...", "statemachine/..."))
	g := buildGraph(t)
	for _, name := range slices.Concat(cliLayers, slices.Sorted(maps.Keys(cliGroups))) {
		if name == "server" || name == "snapshot" {
			continue
		}
		chains := g.reachable(module + "/" + cliRoot + name)
		if len(chains) == 0 {
			t.Errorf("%s%s is missing from the build graph", cliRoot, name)
		}
		for _, target := range slices.Sorted(maps.Keys(chains)) {
			chain := chains[target]
			// Report only the first server package of each chain.
			if slices.IndexFunc(chain, func(p string) bool { return within(p, server) }) == len(chain)-1 {
				t.Errorf("%s links %s; only the groups server and snapshot may link the server", name, strings.Join(chain, " → "))
			}
		}
	}
}
