package conclave

import (
	"net/http"
	"net/url"
	"slices"
	"sync"

	"github.com/conclavehq/conclave/internal/security/secure"
)

// maxServerNames limits the entries of each map in serverNames.
const maxServerNames = 1024

// serverNames chooses the name that an instance's certificate is verified against. net/http uses
// the host that it dials, which is the instance's address, so the host of a URL needs a transport
// of its own.
type serverNames struct {
	base http.RoundTripper

	mu        sync.Mutex
	named     map[string]*http.Transport // by server name
	byAddress map[nameAt]bool            // the certificate is for the address, not for the name
}

type nameAt struct{ name, address string }

// transports returns the transports to try at an address, until a TLS handshake succeeds.
func (s *serverNames) transports(u *url.URL, address string) []http.RoundTripper {
	base, ok := s.base.(*http.Transport)
	if !ok || u.Scheme != "https" {
		return []http.RoundTripper{s.base}
	}
	name := u.Hostname()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.named == nil || len(s.named) >= maxServerNames {
		for _, transport := range s.named {
			transport.CloseIdleConnections()
		}
		s.named = make(map[string]*http.Transport)
	}
	if s.named[name] == nil {
		s.named[name] = withServerName(base, name)
	}
	switch {
	case s.named[name] == base:
		return []http.RoundTripper{base}
	case s.byAddress[nameAt{name, address}]:
		return []http.RoundTripper{base, s.named[name]}
	}
	return []http.RoundTripper{s.named[name], base}
}

// worked records which of the transports has got a response.
func (s *serverNames) worked(u *url.URL, address string, transport http.RoundTripper) {
	base, ok := s.base.(*http.Transport)
	if !ok || u.Scheme != "https" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byAddress == nil || len(s.byAddress) >= maxServerNames {
		s.byAddress = make(map[nameAt]bool)
	}
	s.byAddress[nameAt{u.Hostname(), address}] = transport == base
}

func (s *serverNames) closeIdle() {
	if base, ok := s.base.(interface{ CloseIdleConnections() }); ok {
		base.CloseIdleConnections()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, transport := range s.named {
		transport.CloseIdleConnections()
	}
}

// withServerName returns a copy of base that verifies certificates against name, unless base
// has its own server name.
func withServerName(base *http.Transport, name string) *http.Transport {
	named := base.Clone()
	if named.TLSClientConfig == nil {
		named.TLSClientConfig = secure.Default()
	}
	if named.TLSClientConfig.ServerName != "" {
		return base
	}
	named.TLSClientConfig.ServerName = name
	if slices.Contains(named.TLSClientConfig.NextProtos, "h2") {
		// A TLS configuration turns HTTP/2 off by default, and a copied TLSNextProto would
		// share base's connections.
		named.ForceAttemptHTTP2, named.TLSNextProto = true, nil
	}
	return named
}
