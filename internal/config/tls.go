package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/internal/security/secure"
)

// TLS has the settings for https URLs. They have etcd's names.
type TLS struct {
	// Clients' connections: files, and which certificates clients need.
	CertFile          string `flag:"cert-file"`
	KeyFile           string `flag:"key-file"`
	ClientCertAuth    bool   `flag:"client-cert-auth"`
	TrustedCAFile     string `flag:"trusted-ca-file"`
	ClientCRLFile     string `flag:"client-crl-file"`
	ClientAllowedCN   string `flag:"client-cert-allowed-cn"`
	ClientAllowedHost string `flag:"client-cert-allowed-hostname"`
	AutoTLS           bool   `flag:"auto-tls"`
	// ClientCertOptional also admits clients without a certificate.
	ClientCertOptional bool `flag:"client-cert-optional"`

	// The same between nodes.
	PeerCertFile       string `flag:"peer-cert-file"`
	PeerKeyFile        string `flag:"peer-key-file"`
	PeerClientCertAuth bool   `flag:"peer-client-cert-auth"`
	PeerTrustedCAFile  string `flag:"peer-trusted-ca-file"`
	PeerCRLFile        string `flag:"peer-crl-file"`
	PeerAllowedCN      string `flag:"peer-cert-allowed-cn"`
	PeerAllowedHost    string `flag:"peer-cert-allowed-hostname"`
	PeerAutoTLS        bool   `flag:"peer-auto-tls"`
	// PeerClientCertFile and PeerClientKeyFile are for connections to other nodes, if PeerCertFile
	// is for servers only. With them, PeerSkipClientSAN accepts client certificates for any host.
	PeerClientCertFile string `flag:"peer-client-cert-file"`
	PeerClientKeyFile  string `flag:"peer-client-key-file"`
	PeerSkipClientSAN  bool   `flag:"peer-skip-client-san-verification"`

	// For both. SelfSignedCertValidity is in years.
	SelfSignedCertValidity int    `flag:"self-signed-cert-validity"`
	CipherSuites           string `flag:"cipher-suites"`
	TLSMinVersion          string `flag:"tls-min-version"`
	TLSMaxVersion          string `flag:"tls-max-version"`
}

func tlsFlags(flags *pflag.FlagSet, d *TLS) {
	flags.String("cert-file", "", "path to the TLS certificate for https client URLs")
	flags.String("key-file", "", "path to the private key for --cert-file")
	flags.Bool("client-cert-auth", false, "require client certificates (mTLS); --trusted-ca-file also requires them")
	flags.Bool("client-cert-optional", false, "also accept clients without a certificate, which must log in; requires --auth-required and --trusted-ca-file")
	flags.String("trusted-ca-file", "", "path to the CA certificates that verify client certificates")
	flags.String("client-crl-file", "", "path to the revocation list (CRL) for client certificates")
	flags.String("client-cert-allowed-cn", "", "allowed common names of client certificates, comma-separated (default: any)")
	flags.String("client-cert-allowed-hostname", "", "allowed host names of client certificates, comma-separated; one must match")
	flags.Bool("auto-tls", false, "generate a self-signed certificate for https client URLs, in DATA-DIR/fixtures/client")
	flags.String("peer-cert-file", "", "path to the TLS certificate for https peer URLs")
	flags.String("peer-key-file", "", "path to the private key for --peer-cert-file")
	flags.String("peer-client-cert-file", "", "path to the certificate for outgoing peer connections, if --peer-cert-file is a server-only certificate")
	flags.String("peer-client-key-file", "", "path to the private key for --peer-client-cert-file")
	flags.Bool("peer-skip-client-san-verification", false, "with --peer-client-cert-file, do not verify the host names in peers' client certificates")
	flags.Bool("peer-client-cert-auth", false, "require peer certificates (mTLS); they are always required with https peer URLs")
	flags.String("peer-trusted-ca-file", "", "path to the CA certificates that verify peer certificates")
	flags.String("peer-crl-file", "", "path to the revocation list (CRL) for peer certificates")
	flags.String("peer-cert-allowed-cn", "", "allowed common names of peer certificates, comma-separated (default: any)")
	flags.String("peer-cert-allowed-hostname", "", "allowed host names of peer certificates, comma-separated; one must match")
	flags.Bool("peer-auto-tls", false, "generate certificates for https peer URLs; peers are authenticated only if --initial-cluster-token is secret")
	flags.Int("self-signed-cert-validity", d.SelfSignedCertValidity, "validity in years of the certificates that --auto-tls and --peer-auto-tls generate")
	flags.String("cipher-suites", "", "allowed TLS 1.2 cipher suites, comma-separated (default: Go's defaults)")
	flags.String("tls-min-version", d.TLSMinVersion, "minimum TLS version: TLS1.2 or TLS1.3")
	flags.String("tls-max-version", "", "maximum TLS version: TLS1.2 or TLS1.3 (default: the newest)")
}

// set is a TLS flag and whether it is set.
type set struct {
	flag string
	is   bool
}

// portFlags are the flags for one kind of port.
type portFlags struct{ cert, key, ca, revoked, cn, host, auth, auto, clientCert, clientKey set }

func (f *portFlags) all() []set {
	return []set{f.cert, f.key, f.ca, f.revoked, f.cn, f.host, f.auth, f.auto, f.clientCert, f.clientKey}
}

func (t *TLS) flags(kind secure.Kind) portFlags {
	if kind == secure.Peers {
		return portFlags{
			cert:    set{"--peer-cert-file", t.PeerCertFile != ""},
			key:     set{"--peer-key-file", t.PeerKeyFile != ""},
			ca:      set{"--peer-trusted-ca-file", t.PeerTrustedCAFile != ""},
			revoked: set{"--peer-crl-file", t.PeerCRLFile != ""},
			cn:      set{"--peer-cert-allowed-cn", t.PeerAllowedCN != ""},
			host:    set{"--peer-cert-allowed-hostname", t.PeerAllowedHost != ""},
			auth:    set{"--peer-client-cert-auth", t.PeerClientCertAuth},
			auto:    set{"--peer-auto-tls", t.PeerAutoTLS},

			clientCert: set{"--peer-client-cert-file", t.PeerClientCertFile != ""},
			clientKey:  set{"--peer-client-key-file", t.PeerClientKeyFile != ""},
		}
	}
	return portFlags{
		cert:    set{"--cert-file", t.CertFile != ""},
		key:     set{"--key-file", t.KeyFile != ""},
		ca:      set{"--trusted-ca-file", t.TrustedCAFile != ""},
		revoked: set{"--client-crl-file", t.ClientCRLFile != ""},
		cn:      set{"--client-cert-allowed-cn", t.ClientAllowedCN != ""},
		host:    set{"--client-cert-allowed-hostname", t.ClientAllowedHost != ""},
		auth:    set{"--client-cert-auth", t.ClientCertAuth},
		auto:    set{"--auto-tls", t.AutoTLS},
	}
}

// first returns the first of the flags that is set, "" if none is.
func first(flags ...set) string {
	for _, s := range flags {
		if s.is {
			return s.flag
		}
	}
	return ""
}

// used returns a flag for a kind of port that is set, "" if none is.
func (t *TLS) used(kind secure.Kind) string {
	f := t.flags(kind)
	return first(f.all()...)
}

// checkTLS checks the flags against each other and against the URLs. The files are read when
// the node starts.
func (s *Server) checkTLS() error {
	clients := "--listen-client-urls"
	switch {
	case withTLS(s.ListenClientURLs):
	case withTLS(s.ListenEtcdURLs):
		clients = "--listen-etcd-urls"
	case withTLS(s.ListenMetricsURLs):
		clients = "--listen-metrics-urls"
	}
	for _, port := range []struct {
		kind       secure.Kind
		flag, such string
	}{
		{secure.Clients, clients, "https://127.0.0.1:7400"},
		{secure.Peers, "--listen-peer-urls", "https://127.0.0.1:7401"},
	} {
		f, used := s.TLS.flags(port.kind), s.TLS.used(port.kind)
		https := withTLS(s.urls(port.kind))
		switch {
		case used != "" && !https:
			return fmt.Errorf("%s only applies to https URLs: set %s to one such as %s", used, port.flag, port.such)
		case https && !f.auto.is && !(f.cert.is && f.key.is):
			return fmt.Errorf("https URLs in %s require %s and %s, which `conclave cert` generates, or %s", port.flag, f.cert.flag, f.key.flag, f.auto.flag)
		case https:
			if err := f.check(port.kind, s.AsEtcd); err != nil {
				return err
			}
		}
	}
	return s.checkBoth(withTLS(s.urls(secure.Clients)) || withTLS(s.urls(secure.Peers)))
}

// urls returns where a kind of port listens.
func (s *Server) urls(kind secure.Kind) string {
	if kind == secure.Peers {
		return s.ListenPeerURLs
	}
	return s.ListenClientURLs + "," + s.ListenEtcdURLs + "," + s.ListenMetricsURLs
}

// check checks the flags for a kind of port that has https URLs.
func (f *portFlags) check(kind secure.Kind, asEtcd bool) error {
	needsCA := first(f.auth, f.revoked, f.cn, f.host)
	switch {
	case f.auto.is && (f.cert.is || f.key.is):
		return fmt.Errorf("%s and %s cannot both be set", f.auto.flag, f.cert.flag)
	case f.cn.is && f.host.is:
		return fmt.Errorf("%s and %s cannot both be set", f.cn.flag, f.host.flag)
	case kind == secure.Peers && f.auto.is:
		if other := first(f.ca, f.revoked, f.cn, f.host); other != "" {
			return fmt.Errorf("%s and %s cannot both be set: the former generates the certificates of all nodes", f.auto.flag, other)
		}
	case f.clientCert.is != f.clientKey.is:
		return fmt.Errorf("%s and %s must be set together", f.clientCert.flag, f.clientKey.flag)
	case asEtcd: // the system's CAs replace a missing file
	case kind == secure.Peers && !f.ca.is:
		return fmt.Errorf("%s requires %s, because nodes verify each other's certificates", f.cert.flag, f.ca.flag)
	case !f.ca.is && needsCA != "":
		return fmt.Errorf("%s requires %s, the CAs that verify client certificates", needsCA, f.ca.flag)
	}
	return nil
}

// mostYears limits the validity of a self-signed certificate.
const mostYears = 100

var tlsVersions = map[string]uint16{"": 0, "TLS1.2": tls.VersionTLS12, "TLS1.3": tls.VersionTLS13}

// checkBoth checks the flags for all ports.
func (s *Server) checkBoth(https bool) error {
	t := &s.TLS
	unused := !https && !s.AsEtcd
	least, known := tlsVersions[t.TLSMinVersion]
	most, alsoKnown := tlsVersions[t.TLSMaxVersion]
	standard := Default().TLS
	switch {
	case !known || least == 0:
		return fmt.Errorf("--tls-min-version %q: must be one of TLS1.2, TLS1.3", t.TLSMinVersion)
	case !alsoKnown:
		return fmt.Errorf("--tls-max-version %q: must be one of TLS1.2, TLS1.3", t.TLSMaxVersion)
	case most != 0 && most < least:
		return errors.New("--tls-max-version TLS1.2 excludes every version: set --tls-min-version TLS1.2, too")
	case unused && (t.TLSMinVersion != standard.TLSMinVersion || most != 0):
		return errors.New("--tls-min-version and --tls-max-version only apply to https URLs: set one, such as --listen-client-urls https://127.0.0.1:7400")
	case t.CipherSuites != "" && (unused || least != tls.VersionTLS12):
		return errors.New("--cipher-suites only applies to https URLs with TLS 1.2: set --tls-min-version TLS1.2, too")
	case t.SelfSignedCertValidity < 1 || t.SelfSignedCertValidity > mostYears:
		return fmt.Errorf("--self-signed-cert-validity %d: must be 1 to 100 (years)", t.SelfSignedCertValidity)
	case t.SelfSignedCertValidity != standard.SelfSignedCertValidity && !t.AutoTLS && !t.PeerAutoTLS:
		return errors.New("--self-signed-cert-validity only applies with --auto-tls or --peer-auto-tls")
	}
	_, err := s.suites()
	return err
}

// Secure returns the TLS of a kind of port, nil if it has no https URL. It reads the files.
func (s *Server) Secure(kind secure.Kind, warn func(string)) (*secure.Port, error) {
	t := &s.TLS
	urls := s.urls(kind)
	if !withTLS(urls) {
		return nil, nil
	}
	suites, err := s.suites()
	if err != nil {
		return nil, err
	}
	dir, err := s.Dir()
	if err != nil {
		return nil, err
	}
	f := t.flags(kind)
	cfg := secure.Config{
		Kind:       kind,
		Files:      secure.Files{Cert: t.CertFile, Key: t.KeyFile, CA: t.TrustedCAFile, Revoked: t.ClientCRLFile},
		Names:      secure.Files{Cert: f.cert.flag, Key: f.key.flag, CA: f.ca.flag, Revoked: f.revoked.flag, ClientCert: f.clientCert.flag, ClientKey: f.clientKey.flag},
		MinVersion: tlsVersions[t.TLSMinVersion], MaxVersion: tlsVersions[t.TLSMaxVersion], CipherSuites: suites,
		AllowedNames: URLs(t.ClientAllowedCN), AllowedHosts: URLs(t.ClientAllowedHost),
		SystemCAs: !f.ca.is && (kind == secure.Clients && f.auth.is || kind == secure.Peers && !f.auto.is),
		Lenient:   s.AsEtcd,
		Warn:      warn,
		Optional:  t.ClientCertOptional,
	}
	if kind == secure.Peers {
		cfg.Files = secure.Files{Cert: t.PeerCertFile, Key: t.PeerKeyFile, CA: t.PeerTrustedCAFile, Revoked: t.PeerCRLFile}
		if !f.auto.is {
			cfg.Files.ClientCert, cfg.Files.ClientKey, cfg.AnyClientHost = t.PeerClientCertFile, t.PeerClientKeyFile, t.PeerSkipClientSAN
		}
		cfg.AllowedNames, cfg.AllowedHosts = URLs(t.PeerAllowedCN), URLs(t.PeerAllowedHost)
		cfg.Node, cfg.NodeHosts = s.Name, hosts(s.InitialAdvertisePeerURLs)
	}
	if f.auto.is {
		cfg.Names.Cert = f.auto.flag
		cfg.Auto = &secure.Auto{
			ValidFor: time.Duration(cmp.Or(t.SelfSignedCertValidity, 1)) * 365 * 24 * time.Hour,
			Dir:      filepath.Join(dir, "fixtures", "client"),
			Hosts:    append(hosts(urls+","+s.AdvertiseClientURLs), "localhost", "127.0.0.1"),
			Secret:   s.InitialClusterToken,
		}
	}
	return secure.New(cfg)
}

// withTLS reports whether one of the URLs is https.
func withTLS(urls string) bool {
	endpoints, _ := Listening(urls) // checkURLs returns the error
	return slices.ContainsFunc(endpoints, func(e Endpoint) bool { return e.TLS })
}

// hosts returns the hosts in a list of URLs by which others may know this node.
func hosts(urls string) []string {
	var names []string
	for _, url := range Reachable(URLs(urls), "") {
		endpoints, err := Endpoints(url)
		if err != nil {
			continue // Validate returns the error
		}
		if host, _, err := net.SplitHostPort(endpoints[0].Address); err == nil && !slices.Contains(names, host) {
			names = append(names, host)
		}
	}
	return names
}
