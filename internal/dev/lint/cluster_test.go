package lint

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

const clusterRoot = "cluster/internal/"

// clusterGroups are the folders of cluster/internal, lowest first. The last is cluster/internal itself.
var clusterGroups = []string{"raft", "peer", "serve", "members", "placement", "recover", "."}

// clusterOrder lists the internal packages of cluster, lowest first, each with those that it may
// import. Package cluster's comment shows the same order.
var clusterOrder = []struct {
	name    string
	imports string
}{
	{"raft/transport", ""},
	{"raft/logfile", ""},
	{"raft/raftdb", ""},
	{"raft/enginesettings", ""},
	{"raft/datadir", "transport"},
	{"raft/leader", ""},
	{"raft/replica", "transport logfile raftdb enginesettings datadir leader"},

	{"peer/catalog", "transport datadir replica"},
	{"peer/peers", "datadir leader replica catalog"},
	{"peer/timekeeper", "catalog peers"},
	{"peer/locator", "replica catalog peers"},

	{"serve/reader", "replica catalog peers locator"},
	{"serve/diskspace", "datadir replica catalog peers"},
	{"serve/quota", "replica catalog"},
	{"serve/admission", "leader replica peers diskspace quota"},
	{"serve/router", "leader replica catalog peers locator reader admission"},
	{"serve/system", "replica catalog reader router"},

	{"members/bootstrap", "datadir catalog peers"},
	{"members/leadership", "replica catalog peers locator"},
	{"members/failover", "replica catalog peers"},
	{"members/fitness", "replica catalog peers diskspace leadership"},
	{"members/membership", "replica catalog peers locator reader router leadership"},
	{"members/registration", "transport datadir replica catalog peers locator reader router"},
	{"members/upgrade", "catalog router membership registration"},

	{"placement/planner", ""},
	{"placement/reconciler", "datadir replica catalog peers router leadership membership"},
	{"placement/governor", "replica catalog peers locator reader router leadership planner"},

	{"recover/seed", ""},
	{"recover/founders", ""},
	{"recover/recovery", "datadir replica catalog peers seed founders"},
	{"recover/repair", "datadir replica catalog peers reader diskspace router leadership membership"},
	{"recover/backups", "replica catalog peers locator reader diskspace router system recovery"},

	{"peerport", "transport leader replica catalog peers reader diskspace router bootstrap leadership failover registration recovery"},
}

func TestClusterImportOrder(t *testing.T) {
	allowed := make(map[string][]string)
	dirs := make(map[string]string)
	group := 0
	for _, p := range clusterOrder {
		at := slices.Index(clusterGroups, path.Dir(p.name))
		if at < group {
			t.Errorf("%s is outside the order of the groups %v", p.name, clusterGroups)
		}
		group = at
		dirs[path.Base(p.name)] = p.name
		allowed[p.name] = nil
		for _, lower := range strings.Fields(p.imports) {
			if dirs[lower] == "" {
				t.Errorf("%s may import %s, which is not below it in clusterOrder", p.name, lower)
			}
			allowed[p.name] = append(allowed[p.name], dirs[lower])
		}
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
