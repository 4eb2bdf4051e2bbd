// Package config reads a server's settings from flags, environment variables or a YAML file,
// under etcd's names. A flag overrides its CONCLAVE_ environment variable, which overrides its
// ETCD_ one, which overrides the default. That holds for both `conclave server` and `conclave
// etcd`. With a file, flags and environment variables are ignored.
package config

import (
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/net/dnsname"
	"github.com/conclavehq/conclave/internal/security/openports"
)

// Server has the settings of `conclave server`. Start from Default, and call Validate.
type Server struct {
	// Name is the node's name inside the cluster. Default "default".
	Name string `flag:"name"`
	// Zone is the node's failure domain, over which placement spreads replicas. Default: none.
	Zone string `flag:"zone"`
	// DataDir is where the node keeps everything. Default NAME.conclave.
	DataDir string `flag:"data-dir"`
	// WALDir is a directory for the Raft log, on a disk of its own. Default: DataDir has it.
	WALDir string `flag:"wal-dir"`

	// ListenClientURLs are where the API is served, comma-separated. An http
	// URL without a host part listens on all addresses.
	ListenClientURLs string `flag:"listen-client-urls"`
	// AdvertiseClientURLs are the URLs that clients get to know. Default: the listen URLs.
	AdvertiseClientURLs string `flag:"advertise-client-urls"`
	// ListenClientHTTPURLs are more of them, as in etcd.
	ListenClientHTTPURLs string `flag:"listen-client-http-urls"`
	// SocketReusePort lets another process listen on the same ports.
	SocketReusePort bool `flag:"socket-reuse-port"`
	// ListenEtcdURLs are where etcd's API is served as etcd serves it, in addition to
	// the client port; may be empty. Default http://127.0.0.1:2379, but empty if
	// ListenClientURLs are set.
	ListenEtcdURLs string `flag:"listen-etcd-urls"`
	// EtcdNamespace is the namespace that etcd's API shows.
	EtcdNamespace string `flag:"etcd-namespace"`
	// WatchProgressNotifyInterval is how often idle watches of etcd's clients get their
	// progress, if they ask for it. Default 10m, at least 100ms, as in etcd.
	WatchProgressNotifyInterval time.Duration `flag:"watch-progress-notify-interval"`
	// ListenPeerURLs is where the other nodes connect. All ports take the same schemes.
	ListenPeerURLs string `flag:"listen-peer-urls"`
	// InitialAdvertisePeerURLs is the URL that the other nodes connect to. Default: the
	// first listen URL.
	InitialAdvertisePeerURLs string `flag:"initial-advertise-peer-urls"`
	// ListenMetricsURLs are where metrics and health are served in addition to the client port,
	// comma-separated, as in etcd. Default: nowhere.
	ListenMetricsURLs string `flag:"listen-metrics-urls"`
	// CORS are the sites whose pages may send requests, comma-separated, "*" for all.
	// Default: none.
	CORS string `flag:"cors"`
	// HostWhitelist are the host names for which HTTP requests are answered, comma-separated,
	// as in etcd. Default "*", all.
	HostWhitelist string `flag:"host-whitelist"`
	// Console serves the web console at /console/ on the client port. Default true.
	Console bool `flag:"console"`
	// ListenDebugURL is where profiles of the process are served: one URL on a loopback
	// address, because there is no authentication. Default: nowhere.
	ListenDebugURL string `flag:"listen-debug-url"`

	// InitialCluster lists all nodes as NAME=URL,… with their peer URLs.
	// Default: this node alone.
	InitialCluster string `flag:"initial-cluster"`
	// InitialClusterState is "new", or "existing" for a node that joins a running cluster.
	InitialClusterState string `flag:"initial-cluster-state"`
	// InitialClusterToken distinguishes clusters whose nodes have the same names.
	InitialClusterToken string `flag:"initial-cluster-token"`
	// ForceNewCluster makes a cluster of this node alone.
	ForceNewCluster bool `flag:"force-new-cluster"`
	// AcceptDataLoss lets ForceNewCluster use a node that is damaged or behind.
	AcceptDataLoss bool `flag:"accept-data-loss"`
	// Discovery is where the nodes of a new cluster find each other.
	Discovery Discovery `flag:",squash"`
	// DataShards is how many shards hold namespaces; fixed when the cluster is
	// created. Default 2, at most 16.
	DataShards int `flag:"data-shards"`

	// HeartbeatInterval is the time between heartbeats in milliseconds.
	HeartbeatInterval int `flag:"heartbeat-interval"`
	// ElectionTimeout is the time without a leader after which a node stands
	// for election, in milliseconds; at least 10 heartbeats.
	ElectionTimeout int `flag:"election-timeout"`
	// SnapshotCount is the number of log entries after which a shard's log is
	// compacted.
	SnapshotCount uint64 `flag:"snapshot-count"`

	// SnapshotCatchupEntries is how many entries stay in the log for slow nodes. Default: a
	// quarter of SnapshotCount.
	SnapshotCatchupEntries uint64 `flag:"snapshot-catchup-entries"`

	// MinFreeSpace is how much of the data directory's disk must stay free: a number of
	// bytes ("512MiB"), a share of the disk ("10%"), "auto", or "0" for no check. If any
	// node has less, the cluster refuses writes that grow its state. "auto" is 5 %, at
	// least 256 MiB and at most 1 GiB, and never more than a quarter.
	MinFreeSpace string `flag:"min-free-space"`

	// MemoryLimit is how much memory the node may use: a number of bytes ("512MiB"), or "auto"
	// for GOMEMLIMIT, else the limit of the cgroup, else none.
	MemoryLimit string `flag:"memory-limit"`

	// QuotaBackendBytes bounds the state on a node's disk: with more, the cluster refuses
	// writes that grow it. Default: no bound but the disk's.
	QuotaBackendBytes int64 `flag:"quota-backend-bytes"`
	// AutoCompactionRetention is how much history is kept: with AutoCompactionMode
	// "periodic" a time, with "revision" a number of revisions. Default "1h"; "0" keeps all.
	AutoCompactionMode      string `flag:"auto-compaction-mode"`
	AutoCompactionRetention string `flag:"auto-compaction-retention"`
	// RetentionIsSet applies it also to namespaces from before there was a default.
	RetentionIsSet bool `flag:"-"`
	// JournalRetention is how long the node keeps the records of conclave history; 0 is not at all.
	JournalRetention time.Duration `flag:"journal-retention"`
	// FinalizeAfter is how long after the last node's upgrade that is finalized; 0 is never.
	FinalizeAfter time.Duration `flag:"finalize-after"`
	// CorruptCheckTime is the interval between scrubs; 0 is never.
	CorruptCheckTime     time.Duration `flag:"corrupt-check-time"`
	CompactHashCheckTime time.Duration `flag:"compact-hash-check-time"`

	// DNS configures the DNS server for services and elections.
	DNS DNS `flag:",squash"`

	// TLS is for https URLs.
	TLS TLS `flag:",squash"`
	// Auth is for the logins of users.
	Auth Auth `flag:",squash"`

	// OpenPorts is whether other machines may use the node without credentials.
	OpenPorts openports.Policy `flag:"-"`

	// AuditLog is a file that gets a line of JSON for each login, refused call and change of
	// the cluster, its users and what others hold. Default: none.
	AuditLog string `flag:"audit-log"`

	// Etcd has the limits of etcd's API.
	Etcd Etcd `flag:",squash"`
	// InitialCorruptCheck compares the state of a node that starts with the others'.
	InitialCorruptCheck bool `flag:"initial-corrupt-check"`
	// CompactHashCheck compares the nodes' states every CompactHashCheckTime, too.
	CompactHashCheck bool `flag:"compact-hash-check-enabled"`

	// LogLevel is debug, info, warn, error, panic or fatal.
	LogLevel string `flag:"log-level"`
	// LogOutputs are where the log goes: stderr, stdout or files, comma-separated.
	LogOutputs string `flag:"log-outputs"`
	// EnableLogRotation begins a new file as LogRotation says, in JSON.
	EnableLogRotation bool   `flag:"enable-log-rotation"`
	LogRotation       string `flag:"log-rotation-config-json"`
	// LogFormat is json, console or auto (console on a terminal).
	LogFormat string `flag:"log-format"`

	// AsEtcd is set if the program is called etcd.
	AsEtcd bool `flag:"-"`
	// GivenName is the value of --name if --discovery-srv has replaced Name.
	GivenName string `flag:"-"`
	// Notes are lines for the log about settings that have no effect, or another than they
	// seem to.
	Notes []string `flag:"-"`
	// Warnings are such lines that the operator should act on.
	Warnings []string `flag:"-"`
}

// Default returns the settings of a complete single node.
func Default() Server {
	return Server{
		Name:                "default",
		ListenClientURLs:    "http://127.0.0.1:7400",
		ListenEtcdURLs:      "http://127.0.0.1:2379",
		EtcdNamespace:       "default",
		ListenPeerURLs:      "http://127.0.0.1:7401",
		InitialClusterState: "new",
		InitialClusterToken: "conclave-cluster",
		DataShards:          2,
		FinalizeAfter:       24 * time.Hour,
		JournalRetention:    7 * 24 * time.Hour,
		HeartbeatInterval:   60,
		ElectionTimeout:     600,
		SnapshotCount:       20_000,
		MemoryLimit:         "auto",
		MinFreeSpace:        "auto",

		WatchProgressNotifyInterval: 10 * time.Minute,

		AutoCompactionMode:      "periodic",
		AutoCompactionRetention: "1h",
		CorruptCheckTime:        time.Hour,
		CompactHashCheckTime:    time.Minute,

		Discovery:     Discovery{InsecureTransport: true},
		DNS:           DNS{Domain: dnsname.DefaultDomain, TTL: time.Second},
		TLS:           TLS{SelfSignedCertValidity: 1, TLSMinVersion: "TLS1.3"},
		Auth:          Auth{AuthToken: "simple", AuthTokenTTL: 12 * 60 * 60, BcryptCost: 10},
		OpenPorts:     openports.Forbidden,
		HostWhitelist: "*",
		Console:       true,
		Etcd: Etcd{
			MaxTxnOps: 128, MaxRequestBytes: 3 << 19, MaxConcurrentStreams: mostStreams,
			KeepaliveMinTime: 5 * time.Second, KeepaliveInterval: time.Minute, KeepaliveTimeout: 20 * time.Second,
			EnableGateway: true,
		},
		LogLevel:    "info",
		LogFormat:   "auto",
		LogOutputs:  "stderr",
		LogRotation: `{"maxsize": 100}`,
	}
}

// fill derives the settings that are not set from the others.
func (s *Server) fill() {
	s.LogLevel = strings.ToLower(s.LogLevel)
	s.WatchProgressNotifyInterval = max(s.WatchProgressNotifyInterval, 100*time.Millisecond)
	if s.DataDir == "" {
		s.DataDir = s.Name + ".conclave"
		if s.AsEtcd {
			s.DataDir = s.Name + ".etcd"
		}
	}
	if s.AdvertiseClientURLs == "" {
		s.AdvertiseClientURLs = s.ListenClientURLs
	}
	if s.ListenClientHTTPURLs != "" {
		s.ListenClientURLs, s.ListenClientHTTPURLs = s.ListenClientURLs+","+s.ListenClientHTTPURLs, ""
	}
	if s.SnapshotCatchupEntries == 0 {
		s.SnapshotCatchupEntries = max(s.SnapshotCount/4, 1)
	}
	if s.InitialAdvertisePeerURLs == "" {
		s.InitialAdvertisePeerURLs, _, _ = strings.Cut(s.ListenPeerURLs, ",")
	}
	if s.Discovery.SRV != "" {
		// Records have no names of nodes: each is called as its host, unless its data has a name.
		if own, err := url.Parse(s.InitialAdvertisePeerURLs); err == nil && own.Hostname() != "" {
			if s.GivenName == "" {
				s.GivenName = s.Name
			}
			s.Name, s.InitialCluster = own.Hostname(), ""
		}
	}
	if s.InitialCluster == "" {
		s.InitialCluster = s.Name + "=" + s.InitialAdvertisePeerURLs
	}
}

// Member is one node of --initial-cluster.
type Member struct {
	Name string
	// URL is its peer URL as set.
	URL string
}

// Members reads --initial-cluster, sorted by name.
func (s *Server) Members() ([]Member, error) {
	var members []Member
	for _, entry := range URLs(s.InitialCluster) {
		name, peerURL, ok := strings.Cut(entry, "=")
		if !ok || !nodeName().MatchString(name) {
			return nil, fmt.Errorf("--initial-cluster: %q is not NAME=URL", entry)
		}
		if _, err := Endpoints(peerURL); err != nil {
			return nil, fmt.Errorf("--initial-cluster: %s: %w", name, err)
		}
		members = append(members, Member{Name: name, URL: peerURL})
	}
	slices.SortStableFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	// One with several URLs is listed with each; the others use the first.
	return slices.CompactFunc(members, func(a, b Member) bool { return a.Name == b.Name }), nil
}

// URLs splits a comma-separated list.
func URLs(list string) []string {
	var urls []string
	for _, raw := range strings.Split(list, ",") {
		if raw = strings.TrimSpace(raw); raw != "" {
			urls = append(urls, raw)
		}
	}
	return urls
}

// Heartbeat returns the heartbeat interval as a duration.
func (s *Server) Heartbeat() time.Duration {
	return time.Duration(s.HeartbeatInterval) * time.Millisecond
}

// Election returns the election timeout as a duration.
func (s *Server) Election() time.Duration {
	return time.Duration(s.ElectionTimeout) * time.Millisecond
}

// Dir returns the data directory as an absolute path.
func (s *Server) Dir() (string, error) { return filepath.Abs(s.DataDir) }
