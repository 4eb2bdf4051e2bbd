package config

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/security/secure"
)

// tolerate resolves, as etcd does, the settings that etcd starts with and that Validate would
// reject. It applies only in etcd mode.
func (g *given) tolerate(s *Server) {
	g.tolerateClientTLS(s)
	g.toleratePeerTLS(s)
	g.dropInsecureSuites(&s.TLS)
	standard := EtcdDefault()
	t := &s.TLS
	if t.TLSMinVersion == "" {
		t.TLSMinVersion = standard.TLS.TLSMinVersion
	}
	switch years := t.SelfSignedCertValidity; {
	case !t.AutoTLS && !t.PeerAutoTLS && years != standard.TLS.SelfSignedCertValidity:
		g.note("--self-signed-cert-validity has no effect without --auto-tls or --peer-auto-tls")
		t.SelfSignedCertValidity = standard.TLS.SelfSignedCertValidity
	case years > mostYears:
		g.note("--self-signed-cert-validity %d: using the maximum, %d years", years, mostYears)
		t.SelfSignedCertValidity = mostYears
	}
	g.tolerateAuth(&s.Auth, &standard.Auth)
	if s.LogFormat == "" {
		s.LogFormat = standard.LogFormat
	}
	if s.InitialClusterToken == "" {
		s.InitialClusterToken = standard.InitialClusterToken
	}
	if s.Etcd.MaxConcurrentStreams == 0 { // gRPC's word for no limit
		s.Etcd.MaxConcurrentStreams = mostStreams
	}
	s.CORS = strings.Join(slices.DeleteFunc(URLs(s.CORS), func(origin string) bool {
		invalid := origin != "*" && http.NewCrossOriginProtection().AddTrustedOrigin(origin) != nil
		if invalid {
			g.warn("--cors: %q is ignored, because it is not an origin such as https://app.example.com", origin)
		}
		return invalid
	}), ",")
	g.useBitnamiVolume(s, bitnamiVolume)
}

func (g *given) tolerateClientTLS(s *Server) {
	t, f := &s.TLS, s.TLS.flags(secure.Clients)
	if !withTLS(s.urls(secure.Clients)) {
		g.ignored("because no client URL is https, so clients connect without TLS", f.all()...)
		t.CertFile, t.KeyFile, t.TrustedCAFile, t.ClientCRLFile, t.ClientAllowedCN, t.ClientAllowedHost = "", "", "", "", "", ""
		t.ClientCertAuth, t.AutoTLS = false, false
		return
	}
	if f.cert.is || f.key.is {
		g.ignored("because --cert-file is set", f.auto)
		t.AutoTLS = false
	}
	switch {
	case f.ca.is:
	case f.auth.is:
		g.warn("--client-cert-auth without --trusted-ca-file accepts the certificates of all CAs that this system trusts: set --trusted-ca-file")
	default:
		g.ignored("without --trusted-ca-file, so clients need no certificate", f.revoked, f.cn, f.host)
		t.ClientCRLFile, t.ClientAllowedCN, t.ClientAllowedHost = "", "", ""
	}
}

func (g *given) toleratePeerTLS(s *Server) {
	t, f := &s.TLS, s.TLS.flags(secure.Peers)
	switch {
	case !withTLS(s.urls(secure.Peers)):
		g.ignored("because no peer URL is https, so nodes connect without TLS", f.all()...)
		t.PeerCertFile, t.PeerKeyFile, t.PeerClientCertAuth, t.PeerAutoTLS = "", "", false, false
	case f.auto.is && !f.cert.is && !f.key.is:
		g.ignored("because --peer-auto-tls generates the certificates of all nodes", f.ca, f.revoked, f.cn, f.host, f.clientCert, f.clientKey)
	default:
		g.ignored("because --peer-cert-file is set", f.auto)
		t.PeerAutoTLS = false
		if !f.ca.is {
			g.warn("without --peer-trusted-ca-file, nodes verify each other's certificates against the system's CAs")
		}
		return
	}
	t.PeerTrustedCAFile, t.PeerCRLFile, t.PeerAllowedCN, t.PeerAllowedHost, t.PeerClientCertFile, t.PeerClientKeyFile = "", "", "", "", "", ""
}

// ignored warns of those flags that are set.
func (g *given) ignored(why string, flags ...set) {
	var names []string
	for _, f := range flags {
		if f.is {
			names = append(names, f.flag)
		}
	}
	if len(names) > 0 {
		g.warn("%s: ignored %s", strings.Join(names, ", "), why)
	}
}

func (g *given) tolerateAuth(a, standard *Auth) {
	if a.AuthToken == "" || strings.HasPrefix(a.AuthToken, "simple,") {
		a.AuthToken = standard.AuthToken
	}
	if ttl := a.AuthTokenTTL; ttl < 1 || ttl > mostTokenTTL {
		if a.AuthTokenTTL = mostTokenTTL; ttl < 1 {
			a.AuthTokenTTL = standard.AuthTokenTTL
		}
		g.note("--auth-token-ttl %d is out of range; using %d", ttl, a.AuthTokenTTL)
	}
	if cost := a.BcryptCost; cost < leastBcryptCost || cost > mostBcryptCost {
		if a.BcryptCost = mostBcryptCost; cost < leastBcryptCost || cost > 31 { // not a cost of bcrypt at all
			a.BcryptCost = standard.BcryptCost
		}
		g.note("--bcrypt-cost %d is out of range; using %d", cost, a.BcryptCost)
	}
}

// bitnamiVolume is where deployments of Bitnami's image mount their volume. They set no data
// directory, because that image does.
const bitnamiVolume = "/bitnami/etcd"

// useBitnamiVolume puts the data on that volume if it exists, unless the node has data in the
// default directory.
func (g *given) useBitnamiVolume(s *Server, volume string) {
	if info, err := os.Stat(volume); s.DataDir != "" || err != nil || !info.IsDir() {
		return
	}
	dir := filepath.Join(volume, "data")
	if _, err := os.Stat(s.Name + ".etcd"); err == nil {
		g.warn("the data is in %s.etcd and not on the volume %s: stop the node and move the directory to %s", s.Name, volume, dir)
		return
	}
	s.DataDir = dir
	g.note("--data-dir is not set and %s exists, so the data directory is %s, as in Bitnami's image", volume, dir)
}
