package config

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// suite returns the cipher suite of a name, nil if Go does not implement it.
func suite(name string) *tls.CipherSuite {
	if strings.HasSuffix(name, "_CHACHA20_POLY1305") { // Go's former names
		name += "_SHA256"
	}
	all := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites())
	if i := slices.IndexFunc(all, func(s *tls.CipherSuite) bool { return s.Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// suites returns the IDs of the cipher suites. Insecure ones are an error, except in etcd mode.
func (s *Server) suites() ([]uint16, error) {
	var ids []uint16
	for _, name := range URLs(s.TLS.CipherSuites) {
		found := suite(name)
		if found == nil || found.Insecure && !s.AsEtcd {
			var names []string
			for _, safe := range tls.CipherSuites() {
				names = append(names, safe.Name)
			}
			return nil, fmt.Errorf("--cipher-suites: %q is unknown or insecure: choose from %s", name, strings.Join(names, ", "))
		}
		ids = append(ids, found.ID)
	}
	return ids, nil
}

// dropInsecureSuites removes the insecure cipher suites from a list that also has others.
func (g *given) dropInsecureSuites(t *TLS) {
	var kept, insecure []string
	for _, name := range URLs(t.CipherSuites) {
		if found := suite(name); found != nil && found.Insecure {
			insecure = append(insecure, name)
		} else {
			kept = append(kept, name)
		}
	}
	switch {
	case len(insecure) == 0:
	case len(kept) == 0:
		g.warn("--cipher-suites lists only insecure cipher suites: remove the flag, or list secure ones")
	default:
		g.warn("--cipher-suites: insecure cipher suites are not offered: %s", strings.Join(insecure, ", "))
		t.CipherSuites = strings.Join(kept, ",")
	}
}
