package lint

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	api     = module + "/proto/gen/conclave/v1/..."
	log     = module + "/proto/gen/conclave/log/..."
	query   = module + "/proto/gen/conclave/query/..."
	storage = module + "/proto/gen/conclave/storage/..."
	peer    = module + "/proto/gen/conclave/peer/..."
)

var (
	dragonboat = []string{"github.com/lni/dragonboat/v4/..."}
	pebble     = []string{"github.com/cockroachdb/pebble/...", "github.com/cockroachdb/pebble/v2/..."}
	connect    = []string{"connectrpc.com/..."}
	grpc       = []string{"google.golang.org/grpc/...", "go.etcd.io/etcd/..."}
	testOnly   = []string{
		"github.com/anishathalye/porcupine/...", "github.com/google/go-cmp/...",
		"github.com/rogpeppe/go-internal/...", "go.uber.org/goleak/...",
	}
	// What differs from replica to replica, or from one replay to the next.
	undetermined = []string{
		"time/...", "math/rand/...", "crypto/rand/...", "os/...", "net/...", "sync/...",
		"io/ioutil", "log/...", "runtime/...", "context", "github.com/google/uuid",
	}
)

// ban says that packages in some directories do not import others.
type ban struct {
	in     []string // directories
	except []string // directories below them
	not    []string // import paths
	why    string
}

// own names packages of this module.
func own(dirs ...string) []string {
	var paths []string
	for _, dir := range dirs {
		paths = append(paths, module+"/"+dir)
	}
	return paths
}

func all(lists ...[]string) []string {
	var paths []string
	for _, list := range lists {
		paths = append(paths, list...)
	}
	return paths
}

// everywhere is any directory of the module.
var everywhere = []string{".", "benchmarks/...", "cluster/...", "cmd/...", "conclavetest/...", "embed/...",
	"examples/...", "internal/...", "node/...", "proto/internal/...", "recipes/...", "rpc/...", "sdk/...", "statemachine/...", "test/...", "tools/..."}

var bans = []ban{
	{
		in:  []string{"internal/..."},
		not: own(slices.DeleteFunc(slices.Clone(everywhere), func(dir string) bool { return dir == "internal/..." })...),
		why: "internal is the lowest layer; move the package below the internal folder of its user",
	},
	{
		in:  []string{"internal/format/keys/..."},
		not: all(dragonboat, pebble, connect, grpc, own("...")),
		why: "keys are spelled here for everybody else, so this package stands on nothing but the standard library",
	},
	{
		in:  []string{"internal/api/..."},
		not: all([]string{log, query, storage, peer}, own("internal/format/...")),
		why: "clients and the server share these packages, and the server's formats must not reach applications",
	},
	{
		in:  []string{"recipes/..."},
		not: undetermined,
		why: "a transition has to come out the same on every replica and in every replay: time, randomness and ids arrive in the command",
	},
	{
		in: []string{"recipes/..."},
		not: all(dragonboat, pebble, connect, grpc, []string{api},
			own("statemachine/...", "cluster/...", "rpc/...", "sdk/...", "embed/...", "node/...")),
		why: "recipes are rules; they know the log, the stored records and their own Tx, and nothing that stores, replicates or serves them",
	},
	{
		in:  []string{"statemachine/..."},
		not: all(connect, grpc, []string{api}, own("rpc/...", "cluster/...", "sdk/...", "embed/...", "node/...")),
		why: "the state machine applies what is in the log and does not know who asked; the API may change, the log may not",
	},
	{
		in:  []string{"cluster/..."},
		not: all([]string{api, storage}, own("recipes/...", "rpc/...", "sdk/...", "embed/...", "node/...")),
		why: "cluster orders and carries commands and does not know what a command means",
	},
	{
		in:  []string{"cluster/internal/raft/leader"},
		not: all(connect, []string{"os/...", "net/...", peer}),
		why: "the leader of a shard writes to a log; which nodes there are, and where files lie, is the business of cluster",
	},
	{
		in:  []string{"cluster/api", "cluster/internal/..."},
		not: own("cluster"),
		why: "the facade is above its components; a call upward is a callback that cluster/wiring.go sets",
	},
	{
		in:  []string{"cluster/api"},
		not: own("cluster/internal/..."),
		why: "cluster/api is below all components of cluster",
	},
	{
		in:  []string{"rpc/..."},
		not: all([]string{storage}, own("statemachine", "statemachine/store/...", "statemachine/mvcc/...", "recipes/...", "sdk/...", "rpc/console", "embed/...", "node/...")),
		why: "a handler translates and proposes; it sees the cluster through an interface of its own, and what is on disk is not its business (statemachine/feed is not on disk: handlers wait on its subscriptions)",
	},
	{
		in:  []string{"rpc/auth"},
		not: all([]string{api, storage}, connect, grpc, own("statemachine", "statemachine/store/...", "statemachine/mvcc/...", "recipes/...", "rpc/...", "sdk/...", "node/...")),
		why: "who may do what is decided on commands and queries, so that no API can get past it or has rules of its own",
	},
	{
		in:  []string{"rpc/inspect"},
		not: all([]string{api, storage}, connect, grpc, own("statemachine/...", "recipes/...", "rpc/...", "sdk/...", "node/...")),
		why: "inspect reads the state only through queries, so that it adds no work to apply",
	},
	{
		in: []string{"rpc/console/..."},
		not: all([]string{log, query, storage},
			own("statemachine/...", "recipes/...", "cluster/...", "rpc/...", "node/...")),
		why: "the console is a client of the public API, so that whatever it shows can be had by others too",
	},
	{
		in:  []string{"sdk/..."},
		not: []string{log, query, storage},
		why: "the SDK speaks the public API; log and storage formats are the server's own",
	},
	{
		in:     everywhere,
		except: []string{"benchmarks/...", "cmd/conclave/internal/outbox", "examples/outbox", "test/clients/database/..."},
		not:    []string{"github.com/jackc/...", "github.com/lib/pq/...", "github.com/go-sql-driver/..."},
		why:    "applications choose their database driver; the SQL fence and the outbox use only database/sql",
	},
	{
		in:  []string{"cmd/...", "embed/...", "conclavetest/...", "examples/..."},
		not: all([]string{query, storage}, own("statemachine/...", "recipes/...")),
		why: "programs are put together from node and sdk; rules and storage live below these",
	},
	{
		in:     []string{"cmd/...", "embed/...", "conclavetest/...", "examples/..."},
		except: []string{"cmd/conclave/internal/etcdimport/conversion"},
		not:    []string{log},
		why:    "programs use the public API; only the offline conversion of etcd's data writes log commands",
	},
	{
		in:  []string{"node/..."},
		not: []string{"flag", "github.com/spf13/..."},
		why: "the composition root takes a configuration; flags belong to cmd",
	},
	{
		in:     everywhere,
		except: []string{"cmd/...", "benchmarks/..."},
		not:    []string{"net/http/pprof"},
		why:    "net/http/pprof registers itself with http.DefaultServeMux, which a program that embeds a node may serve to anybody",
	},
	{
		in:     everywhere,
		except: []string{"cluster/internal/raft/raftdb", "cluster/internal/raft/replica", "cluster/internal/recover/recovery", "cluster/internal/raft/leader", "cluster/internal/raft/logfile", "cluster/internal/recover/seed", "cluster/internal/raft/transport", "statemachine"},
		not:    dragonboat,
		why:    "only the packages that run Raft or write its files, and statemachine (which Raft calls), depend on Dragonboat; others use replica.Host",
	},
	{
		in:     everywhere,
		except: []string{"statemachine/...", "cluster/internal/raft/logfile", "internal/etcd/boltfile"},
		not:    pebble,
		why:    "only the state machine owns stored state (cluster/internal/raft/logfile stores nothing: it is about the files that Dragonboat writes; internal/etcd/boltfile sorts in a store that it removes)",
	},
	{
		in: everywhere,
		except: []string{"rpc/...", "sdk/...", "cluster/...", "node/...", "embed/...", "conclavetest/...",
			"cmd/...", "examples/...", "benchmarks/...", "internal/net/wire", "test/faults/workload", "test/clients/conformance/proxy"},
		not: connect,
		why: "Connect stays at the edges, so that the next version of it is a change of the edges (internal/net/wire has what they share, test/faults/workload is a client that must not repeat calls, as the SDK does, and test/clients/conformance/proxy responds as a node)",
	},
	{
		in:     everywhere,
		except: []string{"rpc/etcd/...", "node/...", "cmd/conclave/internal/etcdimport/etcdsource/...", "internal/etcd/boltfile", "cmd/conclave/internal/etcdimport/etcddata", "internal/etcd/etcdauth", "node/internal/discovery", "sdk/grpcresolver", "benchmarks/...", "test/faults/..."},
		not:    grpc,
		why:    "grpc-go and etcd's messages are there for the etcd surface, for the gRPC resolver, and for the packages that read and write the data of an etcd",
	},
	{
		in:     everywhere,
		except: []string{"conclavetest/...", "benchmarks/...", "internal/dev/gotest", "internal/dev/leaks", "test/compat/...", "test/faults/...", "test/rig/launch", "test/rig/profile"},
		not:    testOnly,
		why:    "test libraries stay out of the binary",
	},
	{
		in:     everywhere,
		except: []string{"test/faults/..."},
		not:    own("test/faults/planted"),
		why:    "bugs are planted over the product by the fault harness, and nothing else knows of them",
	},
}

func TestImports(t *testing.T) {
	r := checkout(t)
	for _, s := range r.product() {
		for _, spec := range s.ast.Imports {
			target := importPath(spec)
			for _, b := range bans {
				if within(s.dir, b.in) && !within(s.dir, b.except) && within(target, b.not) {
					t.Errorf("%s: %s must not import %s: %s", r.at(spec), s.dir, target, b.why)
				}
			}
		}
	}
}

// TestEverywhere keeps the list of directories that the bans cover complete.
func TestEverywhere(t *testing.T) {
	r := checkout(t)
	for _, s := range r.product() {
		if !within(s.dir, everywhere) {
			t.Errorf("%s: the import rules do not cover %s; add its folder to `everywhere` in internal/dev/lint/imports_test.go", s.path, s.dir)
		}
	}
}

// links lists what a package must not pull in, however indirectly.
var links = []ban{{
	in: []string{"sdk"},
	not: all(dragonboat, pebble, grpc,
		own("statemachine/...", "cluster/...", "recipes/...", "rpc/...", "embed/...", "node/...")),
	why: "programs that use the SDK must not carry the server with them",
}, {
	in:  []string{"sdk/..."},
	not: []string{log, query, storage, peer},
	why: "the server's schemas add megabytes to each application",
}}

func TestLinks(t *testing.T) {
	g := buildGraph(t)
	for _, b := range links {
		for _, p := range g.below("sdk") {
			dir := strings.TrimPrefix(p.ImportPath, module+"/")
			if !within(dir, b.in) {
				continue
			}
			chains := g.reachable(p.ImportPath)
			for _, target := range slices.Sorted(maps.Keys(chains)) {
				chain := chains[target]
				entered := slices.IndexFunc(chain, func(p string) bool { return within(p, b.not) })
				if entered == len(chain)-1 { // else only what a package reported already brings along
					t.Errorf("%s links %s: %s", dir, strings.Join(chain, " → "), b.why)
				}
			}
		}
	}
}

var protoImport = regexp.MustCompile(`(?m)^import (?:public )?"([^"]+)";`)

// protoBans are the same kind of rule between protos, by folder.
var protoBans = []ban{
	{
		in:  []string{"proto/conclave/v1"},
		not: []string{"conclave/log/...", "conclave/storage/...", "conclave/peer/..."},
		why: "the public API is understood without the log, the storage and what nodes tell each other",
	},
	{
		in:  []string{"proto/conclave/log/v1"},
		not: []string{"conclave/v1/...", "conclave/storage/...", "conclave/peer/..."},
		why: "a log entry is read years after it was written: it must not change with the API, nor with what is stored",
	},
	{
		in:  []string{"proto/conclave/storage/v1"},
		not: []string{"conclave/v1/...", "conclave/peer/..."},
		why: "stored records outlive the API; they share the log's messages, which are as append-only as they are (docs/contributing/decisions/0006)",
	},
}

func TestProtoImports(t *testing.T) {
	r := checkout(t)
	for _, name := range r.files {
		for _, b := range protoBans {
			if !strings.HasSuffix(name, ".proto") || !within(path.Dir(name), b.in) {
				continue
			}
			text, err := r.read(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range protoImport.FindAllStringSubmatch(string(text), -1) {
				if within(m[1], b.not) {
					t.Errorf("%s must not import %s: %s", name, m[1], b.why)
				}
			}
		}
	}
}
