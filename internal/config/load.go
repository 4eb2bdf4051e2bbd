package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-viper/mapstructure/v2"
	"github.com/spf13/pflag"
)

// Flags defines the server's flags on a set, with the defaults d.
func Flags(flags *pflag.FlagSet, d Server) {
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(current(name))
	})
	flags.String("config-file", "", "YAML file with the names of the flags as keys; if set, flags and variables are ignored")
	flags.String("name", d.Name, "name of this node in the cluster")
	flags.String("data-dir", "", "data directory (default NAME.conclave, or NAME.etcd for conclave etcd)")
	flags.String("wal-dir", "", "directory for the Raft log, on a disk of its own (default: the data directory has it)")
	flags.String("listen-client-urls", d.ListenClientURLs, "URLs to serve clients on")
	flags.String("listen-client-http-urls", "", "more URLs to serve clients on")
	flags.Bool("socket-reuse-port", false, "let another process listen on the same ports")
	flags.String("advertise-client-urls", "", "client URLs to advertise (default: the listen URLs, with an address of this machine for 0.0.0.0)")
	flags.String("listen-etcd-urls", d.ListenEtcdURLs, "more URLs to serve etcd's clients on, beside --listen-client-urls; if only those are set, there are none")
	flags.String("etcd-namespace", d.EtcdNamespace, "namespace that etcd's clients see")
	flags.Duration("watch-progress-notify-interval", d.WatchProgressNotifyInterval, "how often idle watches of etcd's clients get their progress, if they ask for it")
	flags.String("listen-peer-urls", d.ListenPeerURLs, "URL to serve the other nodes on")
	flags.String("initial-advertise-peer-urls", "", "peer URL to advertise (default: the listen URL)")
	flags.String("listen-metrics-urls", "", "URLs to serve metrics and health on, besides the client port (default: none)")
	flags.String("cors", "", "sites whose pages may send requests, comma-separated, such as https://app.example.com; * for all (default: none)")
	flags.String("host-whitelist", d.HostWhitelist, "host names for which HTTP requests are answered, comma-separated; gRPC is not affected")
	flags.String("listen-debug-url", "", "loopback URL to serve profiles of the process on (default: none)")
	flags.String("initial-cluster", "", "all nodes as NAME=PEER-URL,... (default: this node alone)")
	flags.String("initial-cluster-state", d.InitialClusterState, "new, or existing for a node that joins a running cluster")
	flags.String("initial-cluster-token", d.InitialClusterToken, "word that distinguishes this cluster from others")
	flags.Bool("force-new-cluster", false, "make a cluster of this node alone, after the majority was lost for good")
	discoveryFlags(flags)
	flags.Int("data-shards", d.DataShards, "number of shards for namespaces; fixed when the cluster is created")
	flags.Int("heartbeat-interval", d.HeartbeatInterval, "milliseconds between heartbeats")
	flags.Int("election-timeout", d.ElectionTimeout, "milliseconds without a leader until an election")
	flags.Uint64("snapshot-count", d.SnapshotCount, "log entries between compactions of a shard's log, which also come after 256 MiB")
	flags.Uint64("snapshot-catchup-entries", 0, "entries that stay in the log for slow nodes (default: a quarter of --snapshot-count)")
	flags.String("min-free-space", d.MinFreeSpace, "how much of the disk must stay free, such as 512MiB or 10%; with less, writes are refused; 0 for no check")
	flags.Int64("quota-backend-bytes", 0, "largest state on a node's disk in bytes; with more, writes that grow it are refused; 0 for no limit but the disk's")
	flags.String("auto-compaction-retention", d.AutoCompactionRetention, "how much history to keep: a time such as 1h or, with --auto-compaction-mode revision, a number of revisions; 0 for all")
	flags.String("auto-compaction-mode", d.AutoCompactionMode, "periodic or revision")
	flags.Duration("corrupt-check-time", 0, "how often to compare the states of all nodes; 0 for never")
	flags.Duration("compact-hash-check-time", d.CompactHashCheckTime, "the same, with --feature-gates CompactHashCheck=true")
	tlsFlags(flags, &d.TLS)
	authFlags(flags, &d.Auth)
	flags.String("log-level", d.LogLevel, "debug, info, warn, error, panic or fatal")
	flags.String("audit-log", "", "file that records logins, refused calls and what administrators do (default: none)")
	flags.String("log-outputs", d.LogOutputs, "where the log goes: stderr, stdout or files, comma-separated")
	flags.Bool("enable-log-rotation", false, "begin a new log file when that in --log-outputs is large")
	flags.String("log-rotation-config-json", d.LogRotation, "when, in JSON: maxsize in MB, maxage in days, maxbackups, localtime, compress")
	flags.String("log-format", d.LogFormat, "json, console or auto")
	etcdFlags(flags, &d.Etcd)
}

// current returns the name that a flag of etcd has today.
func current(name string) string {
	if name = strings.TrimPrefix(name, "experimental-"); name == "log-output" {
		return "log-outputs"
	}
	return name
}

// given are the settings that somebody chose, by the names of their flags.
type given struct {
	values map[string]any
	// notes are lines for the log about what has no effect, or another than expected.
	notes []string
	// warnings are lines that the operator should act on.
	warnings []string
}

// Load reads the settings and validates them. flags must have been defined by
// Flags with the same defaults, and parsed; environ is os.Environ or a test's.
func Load(flags *pflag.FlagSet, environ []string, defaults Server) (Server, error) {
	g := given{values: map[string]any{}}
	file := cmp.Or(flags.Lookup("config-file").Value.String(), lookup(environ, EnvPrefix+"CONFIG_FILE"), lookup(environ, etcdPrefix+"CONFIG_FILE"))
	if file != "" {
		if err := g.readFile(flags, file, defaults.AsEtcd); err != nil {
			return Server{}, err
		}
		if err := g.checkBesideFile(flags, environ, file); err != nil {
			return Server{}, err
		}
	} else {
		if err := g.readVariables(flags, environ); err != nil {
			return Server{}, err
		}
		flags.Visit(func(f *pflag.Flag) { g.values[f.Name] = f.Value.String() })
	}
	if err := g.leaveUnused(); err != nil {
		return Server{}, err
	}
	settings := defaults
	if err := decode(g.values, &settings); err != nil {
		return Server{}, err
	}
	g.fit(&settings)
	if g.has("listen-client-urls") && !g.has("listen-etcd-urls") {
		// Nodes on one machine differ in their client ports, and with an etcd's settings
		// its API is expected there.
		settings.ListenEtcdURLs = ""
	}
	g.secureDefaults(&settings)
	if settings.AsEtcd {
		g.tolerate(&settings)
	}
	if err := settings.Validate(); err != nil {
		return settings, err
	}
	g.checkAdvertised(&settings)
	settings.Notes, settings.Warnings = g.notes, g.warnings
	return settings, nil
}

// leaveUnused takes out what has no effect.
func (g *given) leaveUnused() error {
	var unset []string
	for name, value := range g.values {
		if u := unusedFlag(name); u != nil {
			delete(g.values, name)
			if line := u.note(fmt.Sprint(value)); line != "" {
				unset = append(unset, line)
			}
		}
	}
	slices.Sort(unset)
	g.notes = append(g.notes, unset...)
	if debug, _ := strconv.ParseBool(g.take("debug")); debug && !g.has("log-level") {
		g.values["log-level"] = "debug"
	}
	return g.readGates()
}

// decode fails for values of the wrong type, with an error that names the flag.
func decode(values map[string]any, settings *Server) error {
	decoder, err := mapstructure.NewDecoder(&mapstructure.DecoderConfig{
		Result:           settings,
		TagName:          "flag",
		WeaklyTypedInput: true,
		DecodeHook:       mapstructure.StringToTimeDurationHookFunc(),
	})
	if err != nil {
		return err
	}
	err = decoder.Decode(values)
	var failed *mapstructure.DecodeError
	if errors.As(err, &failed) {
		return fmt.Errorf("--%s: %w", failed.Name(), failed.Unwrap())
	}
	return err
}
