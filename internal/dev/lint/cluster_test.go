package lint

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

const clusterRoot = "cluster/internal/"

// clusterOrder lists the internal packages of cluster, lowest first, each with those that it may
// import. Package cluster's comment shows the same order.
var clusterOrder = []struct {
	name    string
	imports string
}{
	{"enginesettings", ""},
	{"planner", ""},
	{"datadir", ""},
	{"raftdb", ""},
	{"replica", "enginesettings datadir raftdb"},
	{"catalog", "datadir replica"},
	{"peers", "datadir replica catalog"},
	{"timekeeper", "catalog peers"},
	{"locator", "replica catalog peers"},
	{"reader", "replica catalog peers locator"},
	{"diskspace", "datadir replica catalog peers"},
	{"quota", "replica catalog"},
	{"admission", "replica peers diskspace quota"},
	{"router", "replica catalog peers locator reader admission"},
	{"leadership", "replica catalog peers locator"},
	{"failover", "replica catalog peers"},
	{"fitness", "replica catalog peers diskspace leadership"},
	{"membership", "replica catalog peers locator reader router leadership"},
	{"reconciler", "datadir replica catalog peers router leadership membership"},
	{"governor", "replica catalog peers locator reader router leadership planner"},
	{"registration", "datadir replica catalog peers locator reader router"},
	{"repair", "datadir replica catalog peers reader diskspace router leadership membership"},
	{"upgrade", "catalog router membership registration"},
	{"system", "replica catalog reader router"},
	{"recovery", "datadir replica catalog peers"},
	{"backups", "replica catalog peers locator reader diskspace router system recovery"},
	{"bootstrap", "datadir catalog peers"},
	{"peerport", "replica catalog peers reader diskspace router leadership failover registration recovery bootstrap"},
}

func TestClusterImportOrder(t *testing.T) {
	allowed := make(map[string][]string)
	for _, p := range clusterOrder {
		for _, lower := range strings.Fields(p.imports) {
			if _, ok := allowed[lower]; !ok {
				t.Errorf("%s may import %s, which is not below it in clusterOrder", p.name, lower)
			}
		}
		allowed[p.name] = strings.Fields(p.imports)
	}
	r := checkout(t)
	unused := maps.Clone(allowed)
	for _, s := range r.product() {
		name, ok := strings.CutPrefix(s.dir, clusterRoot)
		if !ok {
			continue
		}
		delete(unused, name)
		if _, ok := allowed[name]; !ok {
			t.Errorf("%s: the import order does not cover %s; add it to internal/dev/lint/cluster_test.go", s.path, s.dir)
			continue
		}
		for _, spec := range s.ast.Imports {
			if target, ok := strings.CutPrefix(importPath(spec), module+"/"+clusterRoot); ok && !slices.Contains(allowed[name], target) {
				t.Errorf("%s: %s must not import %s, only %v; a call upward is a callback that cluster/wiring.go sets", r.at(spec), name, target, allowed[name])
			}
		}
	}
	for name := range unused {
		t.Errorf("clusterOrder has %s, which does not exist", name)
	}
}
