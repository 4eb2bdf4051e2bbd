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

	"github.com/conclavehq/conclave/internal/security/openports"
	"github.com/conclavehq/conclave/internal/text/units"
)

// Flags defines the server's flags on a set, with the defaults d.
func Flags(flags *pflag.FlagSet, d Server) {
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(current(name))
	})
	flags.String("config-file", "", "path to a YAML configuration file with flag names as keys; it cannot be combined with other flags or their environment variables")
	flags.String("name", d.Name, "unique name of this node in the cluster")
	flags.String("zone", "", "failure domain of this node, such as an availability zone; placement spreads each shard's replicas over zones")
	flags.String("data-dir", "", "path to the data directory (default: NAME.conclave, or NAME.etcd for conclave etcd)")
	flags.String("wal-dir", "", "path to a separate directory for the Raft log, such as a dedicated disk (default: inside the data directory)")
	flags.String("listen-client-urls", d.ListenClientURLs, "URLs to listen on for client traffic, comma-separated")
	flags.String("listen-client-http-urls", "", "additional URLs to listen on for client traffic")
	flags.Bool("socket-reuse-port", false, "set SO_REUSEPORT, so that another process can listen on the same ports")
	flags.String("advertise-client-urls", "", "client URLs to advertise (default: the listen URLs, with 0.0.0.0 replaced by an address of this machine)")
	flags.String("listen-etcd-urls", d.ListenEtcdURLs, "additional URLs to listen on for etcd clients; the default applies only if --listen-client-urls is not set")
	flags.String("etcd-namespace", d.EtcdNamespace, "namespace that the etcd API serves")
	flags.Duration("watch-progress-notify-interval", d.WatchProgressNotifyInterval, "interval between progress notifications on idle etcd watches that request them")
	flags.String("listen-peer-urls", d.ListenPeerURLs, "URL to listen on for peer traffic")
	flags.String("initial-advertise-peer-urls", "", "peer URL to advertise (default: the listen URL)")
	flags.String("listen-metrics-urls", "", "additional URLs that serve metrics and health checks (default: only the client port)")
	flags.String("cors", "", "origins allowed to send cross-origin requests, comma-separated, such as https://app.example.com; * for all (default: none)")
	flags.String("host-whitelist", d.HostWhitelist, "host names accepted in HTTP requests, comma-separated; with *, browsers must use an IP address, localhost or a host in the node's URLs; does not apply to gRPC")
	flags.Bool("console", d.Console, "serve the web console at /console/ on the client port")
	flags.String("listen-debug-url", "", "loopback URL that serves pprof profiles (default: none)")
	flags.String("initial-cluster", "", "initial members as NAME=PEER-URL,... (default: only this node)")
	flags.String("initial-cluster-state", d.InitialClusterState, "new to bootstrap a cluster, or existing to join a running one")
	flags.String("initial-cluster-token", d.InitialClusterToken, "token that distinguishes this cluster from others during bootstrap")
	flags.Bool("force-new-cluster", false, "create a single-node cluster from this node's data after permanent quorum loss")
	flags.Bool("accept-data-loss", false, "let --force-new-cluster use this node although its log is damaged or behind a running peer")
	discoveryFlags(flags)
	flags.Int("data-shards", d.DataShards, "number of data shards (Raft groups) for namespaces, 1 to 16; fixed when the cluster is created")
	flags.Duration("finalize-after", d.FinalizeAfter, "time after the last node's upgrade at which the upgrade is finalized, which ends the possibility of a rollback; 0 on any node disables that")
	flags.Int("heartbeat-interval", d.HeartbeatInterval, "Raft heartbeat interval in milliseconds")
	flags.Int("election-timeout", d.ElectionTimeout, "Raft election timeout in milliseconds; at least 10 times --heartbeat-interval, so either may be adjusted to fit")
	flags.Uint64("snapshot-count", d.SnapshotCount, "number of log entries after which a shard's Raft log is compacted; it is also compacted after 256 MiB")
	flags.Uint64("snapshot-catchup-entries", 0, "number of log entries kept after compaction for slow followers (default: a quarter of --snapshot-count)")
	flags.String("min-free-space", d.MinFreeSpace, "minimum free disk space, such as 512MiB or 10%, below which writes that add data are rejected; auto is 5%, from 256MiB to 1GiB, but at most 25%; 0 disables the check")
	flags.String("memory-limit", d.MemoryLimit, "memory that the node may use, such as 512MiB; auto uses GOMEMLIMIT, else the limit of the cgroup, else modest buffers and no limit")
	flags.Int64("quota-backend-bytes", 0, "maximum size of a node's state in bytes, above which writes that grow it are rejected; 0 for no quota")
	flags.String("auto-compaction-retention", d.AutoCompactionRetention, "key history to retain: a duration such as 1h, a number of hours or, with --auto-compaction-mode revision, a number of revisions; 0 retains all")
	flags.String("auto-compaction-mode", d.AutoCompactionMode, "unit of --auto-compaction-retention: periodic (time) or revision")
	flags.Duration("journal-retention", d.JournalRetention, "how long the node keeps the records of conclave history, in at most 80MiB for each week and 1GiB in all; 0 removes them")
	flags.Duration("corrupt-check-time", d.CorruptCheckTime, "interval between scrubs, which check this node's files and compare the replicas; 0 disables them, unless CompactHashCheck is set")
	flags.Duration("compact-hash-check-time", d.CompactHashCheckTime, "interval between scrubs with --feature-gates CompactHashCheck=true")
	dnsFlags(flags, &d.DNS)
	tlsFlags(flags, &d.TLS)
	authFlags(flags, &d.Auth)
	flags.String("log-level", d.LogLevel, "log level: debug, info, warn, error, panic or fatal")
	flags.String("audit-log", "", "path to an audit log of logins, rejected requests and administrative actions (default: none)")
	flags.String("log-outputs", d.LogOutputs, "log destinations: stderr, stdout or file paths, comma-separated")
	flags.Bool("enable-log-rotation", false, "rotate the log file in --log-outputs")
	flags.String("log-rotation-config-json", d.LogRotation, "log rotation settings as JSON: maxsize (MB), maxage (days), maxbackups, localtime, compress")
	flags.String("log-format", d.LogFormat, "log format: json, console or auto")
	etcdFlags(flags, &d.Etcd)
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "string" {
			f.Value = &Repeatable{Value: f.Value}
		}
	})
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
	// retyped has YAML's reading of the values of a file that are taken differently.
	retyped map[string]any
	// notes are lines for the log about what has no effect, or another than expected.
	notes []string
	// warnings are lines that the operator should act on.
	warnings []string
}

// Load reads the settings and validates them. flags must have been defined by
// Flags with the same defaults, and parsed; environ is os.Environ or a test's.
func Load(flags *pflag.FlagSet, environ []string, defaults Server) (Server, error) {
	g := given{values: map[string]any{}, retyped: map[string]any{}}
	file := cmp.Or(flags.Lookup("config-file").Value.String(), lookup(environ, EnvPrefix+"CONFIG_FILE"), lookup(environ, etcdPrefix+"CONFIG_FILE"))
	if file != "" {
		g.readFlag(flags.Lookup("config-file"))
		if err := g.readFile(flags, file, defaults.AsEtcd); err != nil {
			return Server{}, err
		}
		if err := g.checkBesideFile(flags, environ, file, defaults.AsEtcd); err != nil {
			return Server{}, err
		}
	} else {
		if err := g.readVariables(flags, environ); err != nil {
			return Server{}, err
		}
		flags.Visit(g.readFlag)
	}
	if g.values["auth-required"] == "" {
		return Server{}, errors.New("auth-required is empty, perhaps because of an unset variable: set it to true or false")
	}
	if err := g.leaveUnused(); err != nil {
		return Server{}, err
	}
	settings := defaults
	if err := decode(flags, g.values, &settings); err != nil {
		return Server{}, err
	}
	policy, err := openports.ParsePolicy(lookup(environ, openports.Variable), defaults.OpenPorts)
	if err != nil {
		return Server{}, err
	}
	settings.OpenPorts, settings.RetentionIsSet = policy, g.has("auto-compaction-retention")
	if !settings.RetentionIsSet && settings.AutoCompactionMode == "revision" { // the default is a time
		settings.AutoCompactionRetention = "0"
	}
	g.fit(&settings)
	if g.has("listen-client-urls") && !g.has("listen-etcd-urls") {
		// Nodes on one machine differ in their client ports, and with an etcd's settings
		// its API is expected there.
		settings.ListenEtcdURLs = ""
	}
	g.secureDefaults(&settings)
	if err := settings.checkPlainURLs(); err != nil {
		return settings, err
	}
	if settings.AsEtcd {
		g.tolerate(&settings)
	}
	if err := settings.Validate(); err != nil {
		return settings, err
	}
	if err := g.checkRetyped(flags, settings); err != nil {
		return settings, err
	}
	g.checkAdvertised(&settings)
	g.warnOfDNS(&settings.DNS)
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

// decode fails for values of the wrong type, with an error that names the flag and has an example.
func decode(flags *pflag.FlagSet, values map[string]any, settings *Server) error {
	decoder, err := mapstructure.NewDecoder(&mapstructure.DecoderConfig{
		Result:           settings,
		TagName:          "flag",
		WeaklyTypedInput: true,
		DecodeHook:       mapstructure.StringToTimeDurationHookFunc(),
	})
	if err != nil {
		return err
	}
	for name, value := range values {
		if text, ok := value.(string); ok && flags.Lookup(name) != nil {
			values[name] = units.Normalize(name, flags.Lookup(name).Value.Type(), text)
		}
	}
	err = decoder.Decode(values)
	var failed *mapstructure.DecodeError
	if errors.As(err, &failed) {
		return fmt.Errorf("--%s %q: must be %s", failed.Name(), fmt.Sprint(values[failed.Name()]), expected(flags.Lookup(failed.Name())))
	}
	return err
}

// expected describes the values of a flag that is not text.
func expected(f *pflag.Flag) string {
	switch {
	case f.Value.Type() == "bool":
		return "true or false"
	case f.Value.Type() == "duration":
		return "a duration with a unit, such as 5s"
	case strings.HasSuffix(f.Name, "-bytes"):
		return "a size such as 8GiB"
	}
	return "a whole number without a unit, such as " + cmp.Or(strings.TrimLeft(f.DefValue, "0"), "1000")
}
