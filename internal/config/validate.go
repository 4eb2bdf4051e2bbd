package config

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/text/lazy"
)

const leastSnapshotCount = 50

var namespaceName = lazy.Regexp(`^[a-z0-9][a-z0-9._-]{0,63}$`)

var nodeName = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9._-]{0,254}$`)

// Validate fills in derived settings, and returns an error if a setting cannot work.
func (s *Server) Validate() error {
	if !nodeName().MatchString(s.Name) {
		return fmt.Errorf("--name %q: must be 1 to 255 letters, digits, dots, dashes or underscores, starting with a letter or digit", s.Name)
	}
	if s.Zone != "" && !nodeName().MatchString(s.Zone) {
		return fmt.Errorf("--zone %q: must be 1 to 255 letters, digits, dots, dashes or underscores, starting with a letter or digit", s.Zone)
	}
	s.fill()
	for _, check := range []func() error{s.checkURLs, s.checkTLS, s.checkDebugURL, s.checkCluster, s.checkNumbers, s.checkWords, s.checkAuth, s.DNS.check} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) checkURLs() error {
	for _, list := range []struct {
		flag, value string
		read        func(string) ([]Endpoint, error)
	}{
		{"--listen-client-urls", s.ListenClientURLs, Listening},
		{"--advertise-client-urls", s.AdvertiseClientURLs, Listening},
		{"--listen-peer-urls", s.ListenPeerURLs, Endpoints},
		{"--initial-advertise-peer-urls", s.InitialAdvertisePeerURLs, Endpoints},
	} {
		if _, err := list.read(list.value); err != nil {
			return fmt.Errorf("%s: %w", list.flag, err)
		}
	}
	endpoints, _ := Endpoints(s.ListenPeerURLs)
	if ports := Ports(endpoints); slices.ContainsFunc(ports, func(p Port) bool { return p.Plain != ports[0].Plain || p.TLS != ports[0].TLS }) {
		return errors.New("--listen-peer-urls: cannot mix http and https URLs")
	}
	return s.checkEtcd()
}

func (s *Server) checkEtcd() error {
	if s.ListenMetricsURLs != "" {
		if _, err := Listening(s.ListenMetricsURLs); err != nil {
			return fmt.Errorf("--listen-metrics-urls: %w", err)
		}
	}
	if s.ListenEtcdURLs != "" {
		if _, err := Listening(s.ListenEtcdURLs); err != nil {
			return fmt.Errorf("--listen-etcd-urls: %w", err)
		}
	}
	for _, origin := range URLs(s.CORS) {
		if err := http.NewCrossOriginProtection().AddTrustedOrigin(origin); origin != "*" && err != nil {
			return fmt.Errorf("--cors: %q is not an origin such as https://app.example.com", origin)
		}
	}
	if !namespaceName().MatchString(s.EtcdNamespace) {
		return fmt.Errorf("--etcd-namespace %q: must be 1 to 64 of a-z, 0-9, dots, dashes and underscores", s.EtcdNamespace)
	}
	return nil
}

// checkDebugURL requires a numeric address, because a name may resolve to any address.
func (s *Server) checkDebugURL() error {
	if s.ListenDebugURL == "" {
		return nil
	}
	endpoints, err := Endpoints(s.ListenDebugURL)
	if err != nil {
		return fmt.Errorf("--listen-debug-url: %w", err)
	}
	if len(endpoints) != 1 {
		return fmt.Errorf("--listen-debug-url: must be exactly one URL, not %d", len(endpoints))
	}
	if endpoints[0].TLS {
		return fmt.Errorf("--listen-debug-url %s: must be an http URL, because a loopback address needs no TLS", s.ListenDebugURL)
	}
	host, _, err := net.SplitHostPort(endpoints[0].Address)
	if err != nil {
		return fmt.Errorf("--listen-debug-url: %w", err)
	}
	if ip, err := netip.ParseAddr(host); err != nil || !ip.IsLoopback() {
		return fmt.Errorf("--listen-debug-url %s: must be a loopback IP address, such as http://127.0.0.1:7402, because this port has no authentication; for remote access, use an SSH tunnel", s.ListenDebugURL)
	}
	return nil
}

func (s *Server) checkCluster() error {
	if err := s.Discovery.check(); err != nil {
		return err
	}
	members, err := s.Members()
	if err != nil {
		return err
	}
	if s.InitialClusterToken == "" {
		return fmt.Errorf("--initial-cluster-token is empty: set it to any string that identifies this cluster")
	}
	self := slices.IndexFunc(members, func(m Member) bool { return m.Name == s.Name })
	if s.bootstrapped() { // the list then only has addresses to try
		if self < 0 {
			s.InitialCluster += "," + s.Name + "=" + s.InitialAdvertisePeerURLs
		}
		return nil
	}
	if self < 0 {
		return fmt.Errorf("--initial-cluster does not list this node: add %s=%s, or set --name to one that it lists", s.Name, s.InitialAdvertisePeerURLs)
	}
	advertised, err := Endpoints(s.InitialAdvertisePeerURLs)
	if err != nil {
		return err
	}
	if own, err := Endpoints(members[self].URL); err != nil || own[0] != advertised[0] {
		return fmt.Errorf("--initial-cluster lists this node at %s, but --initial-advertise-peer-urls is %s: make them equal", members[self].URL, s.InitialAdvertisePeerURLs)
	}
	return nil
}

// bootstrapped reports whether the data directory already belongs to a cluster.
func (s *Server) bootstrapped() bool {
	_, err := os.Stat(filepath.Join(s.DataDir, "identity"))
	return err == nil
}

func (s *Server) checkNumbers() error {
	switch {
	case s.DataShards < 1 || s.DataShards > 16:
		return fmt.Errorf("--data-shards %d: must be 1 to 16", s.DataShards)
	case s.HeartbeatInterval < 10 || s.HeartbeatInterval > 5000:
		return fmt.Errorf("--heartbeat-interval %d: must be 10 to 5000 (milliseconds)", s.HeartbeatInterval)
	case s.ElectionTimeout < 10*s.HeartbeatInterval || s.ElectionTimeout > 50_000:
		return fmt.Errorf("--election-timeout %d: must be at least 10 times --heartbeat-interval (%d) and at most 50000 (milliseconds)", s.ElectionTimeout, s.HeartbeatInterval)
	case s.SnapshotCount < leastSnapshotCount:
		return fmt.Errorf("--snapshot-count %d: must be at least %d", s.SnapshotCount, leastSnapshotCount)
	}
	if s.FinalizeAfter < 0 {
		return errors.New("--finalize-after must not be negative; use 0 to disable automatic finalization")
	}
	if s.JournalRetention < 0 || s.JournalRetention > 0 && s.JournalRetention < time.Minute {
		return errors.New("--journal-retention must be at least 1m; use 0 to disable the history")
	}
	if s.CorruptCheckTime < 0 || s.CompactHashCheckTime <= 0 {
		return errors.New("--corrupt-check-time must not be negative, and --compact-hash-check-time must be above 0")
	}
	if _, _, err := readRetention(s.AutoCompactionMode, s.AutoCompactionRetention); err != nil {
		return err
	}
	if err := s.Etcd.check(); err != nil {
		return err
	}
	if _, err := memoryLimit(s.MemoryLimit); err != nil {
		return err
	}
	_, err := leastRoom(s.MinFreeSpace)
	return err
}

func (s *Server) checkWords() error {
	for _, word := range []struct {
		flag, value string
		allowed     []string
	}{
		{"--initial-cluster-state", s.InitialClusterState, []string{"new", "existing"}},
		{"--log-level", s.LogLevel, []string{"debug", "info", "warn", "error", "panic", "fatal"}},
		{"--auto-compaction-mode", s.AutoCompactionMode, []string{"periodic", "revision"}},
		{"--log-format", s.LogFormat, []string{"auto", "json", "console"}},
	} {
		if !slices.Contains(word.allowed, word.value) {
			return fmt.Errorf("%s %q: must be one of %s", word.flag, word.value, strings.Join(word.allowed, ", "))
		}
	}
	return nil
}
