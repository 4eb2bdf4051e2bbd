package config

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/internal/security/openports"
)

// EtcdDefault returns the settings of a program that is called etcd: a single node with
// etcd's ports and data directory.
func EtcdDefault() Server {
	d := Default()
	d.AsEtcd = true
	d.CorruptCheckTime = 0
	d.AutoCompactionRetention = "0"
	d.OpenPorts = openports.WithoutAuthentication
	d.ListenClientURLs = "http://localhost:2379"
	d.ListenEtcdURLs = ""
	d.ListenPeerURLs = "http://localhost:2380"
	d.InitialClusterToken = "etcd-cluster"
	d.TLS.TLSMinVersion = "TLS1.2"
	d.LogFormat = "json"
	return d
}

// Etcd has the limits of etcd's API.
type Etcd struct {
	// MaxTxnOps bounds the operations of a transaction.
	MaxTxnOps int `flag:"max-txn-ops"`
	// MaxRequestBytes bounds a request.
	MaxRequestBytes int `flag:"max-request-bytes"`
	// MaxConcurrentStreams bounds the open calls of a connection.
	MaxConcurrentStreams uint32 `flag:"max-concurrent-streams"`
	// KeepaliveMinTime is how often a client may ping; KeepaliveInterval is how long it may be
	// silent until it gets a ping, and KeepaliveTimeout how long it may take to answer that.
	KeepaliveMinTime  time.Duration `flag:"grpc-keepalive-min-time"`
	KeepaliveInterval time.Duration `flag:"grpc-keepalive-interval"`
	KeepaliveTimeout  time.Duration `flag:"grpc-keepalive-timeout"`
	// EnableGateway serves the API as JSON, too.
	EnableGateway bool `flag:"enable-grpc-gateway"`
}

const (
	// mostRequestBytes leaves room in an entry of the log, which may have 16 MiB.
	mostRequestBytes = 15 << 20
	// mostStreams bounds what a client can start by resetting streams as fast as it opens them.
	mostStreams = 16 << 10
)

func etcdFlags(flags *pflag.FlagSet, d *Etcd) {
	flags.Int("max-txn-ops", d.MaxTxnOps, "maximum number of operations in a branch of an etcd v3 transaction")
	flags.Int("max-request-bytes", d.MaxRequestBytes, "maximum size of an etcd v3 write request in bytes")
	flags.Uint32("max-concurrent-streams", d.MaxConcurrentStreams, "maximum number of concurrent streams per gRPC connection to the etcd port, up to 16384")
	flags.Duration("grpc-keepalive-min-time", d.KeepaliveMinTime, "minimum interval between pings from a gRPC client of the etcd port; clients that ping more often are disconnected")
	flags.Duration("grpc-keepalive-interval", d.KeepaliveInterval, "idle time after which the server pings a gRPC client of the etcd port")
	flags.Duration("grpc-keepalive-timeout", d.KeepaliveTimeout, "time to wait for the response to a ping of --grpc-keepalive-interval")
	flags.Bool("enable-grpc-gateway", d.EnableGateway, "also serve the etcd v3 API as JSON over HTTP")
	flags.String("feature-gates", "", "etcd feature gates, as NAME=true,...")
	hidden(flags)
}

// check checks the limits of etcd's API.
func (e *Etcd) check() error {
	switch {
	case e.MaxTxnOps < 1 || e.MaxTxnOps > 100_000:
		return fmt.Errorf("--max-txn-ops %d: must be 1 to 100000", e.MaxTxnOps)
	case e.MaxRequestBytes < 1 || e.MaxRequestBytes > mostRequestBytes:
		return fmt.Errorf("--max-request-bytes %d: must be 1 to %d", e.MaxRequestBytes, mostRequestBytes)
	case e.MaxConcurrentStreams < 1:
		return errors.New("--max-concurrent-streams 0: must be at least 1")
	case e.KeepaliveMinTime < 0 || e.KeepaliveInterval < 0 || e.KeepaliveTimeout < 0:
		return errors.New("--grpc-keepalive-*: must not be negative")
	}
	return nil
}

// unused is a flag of etcd that has no effect here. It is accepted, so that etcd's command
// lines, variables and files work as they are.
type unused struct {
	name string
	// standard is etcd's default. If it is true or false, the flag is a switch.
	standard string
	// why ends the line for a flag with another value: "--max-wals has no effect: …".
	why string
}

const (
	notTimed      = "timeouts between nodes are fixed"
	notBbolt      = "Conclave does not use bbolt"
	batched       = "writes are batched automatically"
	paced         = "compaction is paced automatically"
	notTraced     = "tracing is not supported"
	withDiscovery = "requests to the discovery service are retried until they succeed"
	noProxy       = "Conclave has no proxy mode"
	etcdIgnores   = "etcd ignores this flag, too"
	timedCalls    = "slow calls are not logged; see the metric conclave_rpc_duration_seconds"
)

var unusedFlags = []unused{
	{"initial-election-tick-advance", "true", ""},
	{"max-snapshots", "5", "old snapshots are deleted automatically"},
	{"max-wals", "5", "old log files are deleted automatically"},
	{"memory-mlock", "false", "memory is not locked; disable swap on this machine instead"},
	{"backend-bbolt-freelist-type", "map", notBbolt},
	{"backend-batch-interval", "", batched},
	{"backend-batch-limit", "0", batched},
	{"raft-read-timeout", "5s", notTimed},
	{"raft-write-timeout", "5s", notTimed},
	{"socket-reuse-address", "false", ""}, // Go sets it

	{"discovery-dial-timeout", "2s", withDiscovery},
	{"discovery-request-timeout", "5s", withDiscovery},
	{"discovery-keepalive-time", "2s", withDiscovery},
	{"discovery-keepalive-timeout", "6s", withDiscovery},
	{"discovery-proxy", "", "the proxy in the environment variable HTTPS_PROXY is used"},
	{"discovery-fallback", "exit", noProxy},

	{"strict-reconfig-check", "true", "membership changes that would cause quorum loss are always rejected"},
	{"pre-vote", "true", "pre-vote is always enabled"},
	{"v2-deprecation", "write-only", "the v2 API is always enabled"},
	{"enable-v2", "true", "the v2 API is always enabled"},
	{"proxy", "off", noProxy},
	{"log-package-levels", "", "one level applies to all packages; see --log-level"},

	{"client-cert-file", "", "a node does not connect to its own client port"},
	{"client-key-file", "", "a node does not connect to its own client port"},

	{"enable-pprof", "false", "profiles are served on a separate port; use --listen-debug-url http://127.0.0.1:7402"},
	{"metrics", "basic", "call durations are always exported as conclave_rpc_duration_seconds"},
	{"logger", "zap", "there is one logger"},
	{"warning-unary-request-duration", "300ms", timedCalls},
	{"warning-apply-duration", "100ms", timedCalls},
	{"enable-distributed-tracing", "false", notTraced},
	{"distributed-tracing-address", "localhost:4317", ""},
	{"distributed-tracing-service-name", "etcd", ""},
	{"distributed-tracing-instance-id", "", ""},
	{"distributed-tracing-sampling-rate", "0", ""},

	{"compaction-batch-limit", "1000", paced},
	{"compaction-sleep-interval", "", paced},
	{"bootstrap-defrag-threshold-megabytes", "0", "disk space is reclaimed automatically"},
	{"max-learners", "1", "only one learner is allowed at a time through etcd's API"},
	{"downgrade-check-time", "5s", "a downgrade needs no preparation"},
	{"unsafe-no-fsync", "false", "writes are always fsynced"},

	{"cluster-active-size", "", etcdIgnores},
	{"cluster-remove-delay", "", etcdIgnores},
	{"cluster-sync-interval", "", etcdIgnores},
	{"config", "", etcdIgnores},
	{"force", "", etcdIgnores},
	{"max-result-buffer", "", etcdIgnores},
	{"max-retry-attempts", "", etcdIgnores},
	{"peer-heartbeat-interval", "", etcdIgnores},
	{"peer-election-timeout", "", etcdIgnores},
	{"retry-interval", "", etcdIgnores},
	{"snapshot", "false", etcdIgnores},
	{"v", "false", etcdIgnores},
	{"vv", "false", etcdIgnores},
}

func unusedFlag(name string) *unused {
	for i := range unusedFlags {
		if unusedFlags[i].name == name {
			return &unusedFlags[i]
		}
	}
	return nil
}

// hidden defines flags that the help does not show.
func hidden(flags *pflag.FlagSet) {
	define := func(name, standard string) {
		flags.String(name, standard, "")
		f := flags.Lookup(name)
		f.Hidden = true
		if standard == "true" || standard == "false" {
			f.NoOptDefVal = "true"
		}
	}
	for _, u := range unusedFlags {
		define(u.name, u.standard)
	}
	for _, g := range gates {
		if g.flag != "" {
			define(g.flag, "false")
		}
	}
	define("debug", "false")
	for _, name := range []string{ // few people need them
		"compact-hash-check-time", "enable-grpc-gateway", "feature-gates", "grpc-keepalive-interval", "grpc-keepalive-min-time",
		"grpc-keepalive-timeout", "listen-client-http-urls", "max-concurrent-streams", "socket-reuse-port",
		"peer-skip-client-san-verification",
	} {
		flags.Lookup(name).Hidden = true
	}
}

// note returns the line about a value that has no effect, "" if there is nothing to say.
func (u *unused) note(value string) string {
	if u.why == "" || value == "" || value == u.standard {
		return ""
	}
	return fmt.Sprintf("--%s has no effect: %s", u.name, u.why)
}
