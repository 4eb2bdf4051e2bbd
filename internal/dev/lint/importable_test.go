package lint

import (
	"slices"
	"strings"
	"testing"
)

// released lists the importable packages of 0.3.0 outside sdk and proto. Do not add to it.
var released = strings.Fields(`
	cluster cluster/founders cluster/leader cluster/logfile cluster/seed cluster/transport conclavetest console embed
	inspect node recipes recipes/model rights rpc rpc/apierror rpc/edge rpc/etcd rpc/etcdv2 rpc/explain rpc/inventory
	rpc/leaders rpc/nameserver rpc/overview rpc/pipeline rpc/sentence rpc/targets rpc/translate rpc/watch statemachine
	statemachine/entry statemachine/feed statemachine/holds statemachine/mvcc statemachine/snapshot statemachine/store`)

// A release freezes the exported names of every package that other modules can import.
func TestNoNewImportablePackage(t *testing.T) {
	for _, s := range checkout(t).source {
		parts := strings.Split(s.dir, "/")
		switch {
		case s.test, s.ast.Name.Name == "main", slices.Contains(parts, "internal"), slices.Contains(parts, "testdata"):
		case slices.Contains([]string{"sdk", "proto", "test", "benchmarks"}, parts[0]), slices.Contains(released, s.dir):
		default:
			t.Errorf("%s: other modules could import %s; move it below a directory named internal", s.path, s.dir)
		}
	}
}
