package config

import (
	"fmt"
	"strings"
)

// fit moves values that etcd accepts into the range of what works here, and says so.
func (g *given) fit(s *Server) {
	heartbeat, election := g.has("heartbeat-interval"), g.has("election-timeout")
	if election && s.ElectionTimeout > 0 && s.ElectionTimeout < 100 {
		g.note("--election-timeout %d: the minimum is 100 ms; using 100", s.ElectionTimeout)
		s.ElectionTimeout = 100
	}
	if heartbeat && s.HeartbeatInterval > 0 && s.HeartbeatInterval < 10 {
		g.note("--heartbeat-interval %d: the minimum is 10 ms; using 10", s.HeartbeatInterval)
		s.HeartbeatInterval = 10
	}
	switch most := s.ElectionTimeout / 10; {
	case s.HeartbeatInterval <= most:
	case !election:
		s.ElectionTimeout = 10 * s.HeartbeatInterval
	case !heartbeat:
		s.HeartbeatInterval = most
	case 5*s.HeartbeatInterval <= s.ElectionTimeout: // etcd takes these
		g.note("--heartbeat-interval %d: using %d ms, a tenth of the election timeout", s.HeartbeatInterval, most)
		s.HeartbeatInterval = most
	}
	if first, more, found := strings.Cut(s.InitialAdvertisePeerURLs, ","); found && strings.TrimSpace(more) != "" {
		g.note("--initial-advertise-peer-urls: only the first URL, %s, is advertised", first)
		s.InitialAdvertisePeerURLs = first
	}
	switch {
	case s.SnapshotCount == 0: // etcd's word for the default
		s.SnapshotCount = Default().SnapshotCount
	case s.SnapshotCount < leastSnapshotCount:
		g.note("--snapshot-count %d: the minimum is %d entries; using %d", s.SnapshotCount, leastSnapshotCount, leastSnapshotCount)
		s.SnapshotCount = leastSnapshotCount
	}
	if s.TLS.PeerSkipClientSAN && s.TLS.PeerClientCertFile == "" {
		g.note("--peer-skip-client-san-verification has no effect without --peer-client-cert-file: nodes always verify that a certificate names its node or its host")
	}
	if _, note, _ := readRetention(s.AutoCompactionMode, s.AutoCompactionRetention); note != "" {
		g.notes = append(g.notes, note)
	}
	if s.Etcd.MaxRequestBytes > mostRequestBytes {
		g.note("--max-request-bytes %d: the maximum is 15 MiB; using 15 MiB", s.Etcd.MaxRequestBytes)
		s.Etcd.MaxRequestBytes = mostRequestBytes
	}
	if s.Etcd.MaxConcurrentStreams > mostStreams {
		if g.has("max-concurrent-streams") {
			g.note("--max-concurrent-streams %d: the maximum is %d streams per connection; using %d", s.Etcd.MaxConcurrentStreams, mostStreams, mostStreams)
		}
		s.Etcd.MaxConcurrentStreams = mostStreams
	}
}

func (g *given) has(flag string) bool { return g.values[flag] != nil }

// take returns what was given for a flag, "" for nothing, and removes it.
func (g *given) take(flag string) string {
	value, found := g.values[flag]
	if !found {
		return ""
	}
	delete(g.values, flag)
	return fmt.Sprint(value)
}

func (g *given) note(format string, args ...any) {
	g.notes = append(g.notes, fmt.Sprintf(format, args...))
}

func (g *given) warn(format string, args ...any) {
	g.warnings = append(g.warnings, fmt.Sprintf(format, args...))
}
