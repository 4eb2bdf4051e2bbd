package config

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/security/openports"
)

// checkPlainURLs rejects an http URL on the network if a flag asks for certificates on that kind of port.
// etcd would serve callers without one there.
func (s *Server) checkPlainURLs() error {
	for _, port := range []struct {
		flag, urls string
		asked      bool
	}{
		{"--client-cert-auth", s.ListenClientURLs + "," + s.ListenClientHTTPURLs + "," + s.ListenEtcdURLs, s.TLS.ClientCertAuth && !s.TLS.ClientCertOptional},
		{"--peer-client-cert-auth", s.ListenPeerURLs, s.TLS.PeerClientCertAuth},
	} {
		for _, url := range URLs(port.urls) {
			if port.asked && Remote(url) && !withTLS(url) && s.OpenPorts != openports.Allowed {
				return fmt.Errorf("%s cannot apply to %s, which would serve callers without a certificate: use https there, or to allow that, set %s=yes",
					port.flag, url, openports.Variable)
			}
		}
	}
	return nil
}
