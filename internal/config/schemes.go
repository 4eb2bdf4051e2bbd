package config

import (
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/security/secure"
)

// secureDefaults switches the default listen URLs to https if their port has TLS settings.
func (g *given) secureDefaults(s *Server) {
	for _, standard := range []struct {
		flag string
		urls *string
		kind secure.Kind
		// advertised is what the settings tell others about the port.
		advertised string
	}{
		{"listen-client-urls", &s.ListenClientURLs, secure.Clients, ""},
		{"listen-etcd-urls", &s.ListenEtcdURLs, secure.Clients, ""},
		{"listen-peer-urls", &s.ListenPeerURLs, secure.Peers, s.InitialAdvertisePeerURLs + s.InitialCluster},
	} {
		wanted := s.TLS.used(standard.kind) != ""
		if s.AsEtcd { // etcd starts with http, so switch only if that can work
			f := s.TLS.flags(standard.kind)
			wanted = (f.auto.is || f.cert.is && f.key.is) && !strings.Contains(standard.advertised, "http://")
		}
		if wanted && !g.has(standard.flag) {
			*standard.urls = strings.Replace(*standard.urls, "http://", "https://", 1)
		}
	}
}

// checkAdvertised warns of advertised client URLs whose scheme no client port serves. That is not
// an error, because a proxy may add or remove TLS.
func (g *given) checkAdvertised(s *Server) {
	served, _ := Listening(s.ListenClientURLs + "," + s.ListenEtcdURLs) // Validate has checked both
	advertised, _ := Listening(s.AdvertiseClientURLs)
	for _, a := range advertised {
		if !slices.ContainsFunc(served, func(e Endpoint) bool { return e.TLS == a.TLS }) {
			g.warn("--advertise-client-urls has %s, but --listen-client-urls does not serve that scheme: clients that use the member list cannot connect; change the advertised URL",
				a.URL())
		}
	}
}
