// Package profile defines the production profile, in which tests run Conclave the way
// it is deployed: the static binary, three nodes, mutual TLS for clients and peers,
// authentication with the smallest role for each task, password logins whose tokens
// expire within seconds, auto-compaction, a memory limit, and clients on both ports.
//
// [Profile], [Task] and [User] are the definition, for nodes on any network. [Cluster]
// runs nodes on loopback, in the profile or open. It is the launcher of all tests but the fault harness's runs.
package profile

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// Variable is the environment variable that selects the profile when it is set to Name.
	Variable = "CONCLAVE_TEST_PROFILE"
	// Name is the name of the profile.
	Name = "production"

	// Nodes is the size of the cluster.
	Nodes = 3
	// TokenTTL is the lifetime of a login's token. Nodes round the expiry down to a second.
	TokenTTL = 3 * time.Second
	// Retention is how much history auto-compaction keeps, and how often it runs.
	Retention = 20 * time.Second

	// validity is how long certificates are valid before and after their creation. It
	// exceeds the sum of the wall-clock jumps in a fault run.
	validity = 10 * 365 * 24 * time.Hour
	// clientName is the common name of the certificate that all clients share. No user
	// has this name, so the certificate cannot replace a missing or expired token.
	clientName = "client"
)

// Selected reports whether the environment asks tests to run in the profile. It panics
// on an unknown name, which would otherwise pass without testing the profile.
func Selected() bool {
	name := os.Getenv(Variable)
	if name != "" && name != Name {
		panic(fmt.Sprintf("%s=%s: set it to %s, or unset it", Variable, name, Name))
	}
	return name == Name
}

// Profile holds the certificates of one cluster and derives the settings of its nodes
// and clients from them.
type Profile struct {
	dir string
	ca  authority.Pair
	tls *tls.Config
}

// New creates a certificate authority and the client certificate in dir.
func New(dir string) (*Profile, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	p := &Profile{dir: dir}
	if p.ca, err = p.issue(authority.CA("ca", validity)); err != nil {
		return nil, err
	}
	if _, err := p.issue(authority.Client(clientName, validity)); err != nil {
		return nil, err
	}
	var files secure.Files
	files.CA, files.Cert, files.Key = p.ClientFiles()
	if p.tls, err = secure.ForClient(files, files); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *Profile) sign(template *x509.Certificate) (authority.Pair, error) {
	template.NotBefore = time.Now().Add(-validity)
	return p.ca.Issue(template)
}

// issue signs a certificate and saves it under its common name.
func (p *Profile) issue(template *x509.Certificate) (authority.Pair, error) {
	pair, err := p.sign(template)
	if err != nil {
		return pair, err
	}
	return pair, pair.Save(p.files(template.Subject.CommonName))
}

func (p *Profile) files(name string) (cert, key string) {
	return filepath.Join(p.dir, name+".pem"), filepath.Join(p.dir, name+"-key.pem")
}

// ServerFlags issues the certificate of a node that is reached at the hosts, and returns
// the node's flags for `conclave server`. Call it once per node. The caller adds the
// name, the data directory and the URLs, which must be https.
func (p *Profile) ServerFlags(node string, hosts ...string) ([]string, error) {
	if _, err := p.issue(authority.Node(node, hosts, validity)); err != nil {
		return nil, err
	}
	ca, _ := p.files("ca")
	cert, key := p.files(node)
	return []string{
		"--cert-file", cert, "--key-file", key, "--trusted-ca-file", ca,
		"--peer-cert-file", cert, "--peer-key-file", key, "--peer-trusted-ca-file", ca,
		"--auth-token-ttl", fmt.Sprint(TokenTTL.Seconds()),
		"--bcrypt-cost", "4", // every client logs in every few seconds
		"--auto-compaction-retention", Retention.String(),
	}, nil
}

// ProxyTLS returns the TLS configuration of a server on loopback that clients trust like a node. It
// requires a client certificate.
func (p *Profile) ProxyTLS() (*tls.Config, error) {
	pair, err := p.sign(authority.Node("proxy", []string{"127.0.0.1"}, validity))
	if err != nil {
		return nil, err
	}
	ca, _ := p.files("ca")
	pem, err := os.ReadFile(ca)
	cfg := secure.Default()
	cfg.Certificates, cfg.ClientAuth, cfg.ClientCAs = []tls.Certificate{pair.TLS()}, tls.RequireAndVerifyClientCert, x509.NewCertPool()
	cfg.ClientCAs.AppendCertsFromPEM(pem)
	return cfg, err
}

// ClientFiles returns the paths of the PEM files that a client needs.
func (p *Profile) ClientFiles() (ca, cert, key string) {
	ca, _ = p.files("ca")
	cert, key = p.files(clientName)
	return ca, cert, key
}

// TLS returns a client's TLS configuration. It authenticates no user.
func (p *Profile) TLS() *tls.Config { return p.tls.Clone() }

// UserTLS returns a TLS configuration whose certificate authenticates the user. It is for
// raw clients that cannot log in again; all others use passwords.
func (p *Profile) UserTLS(u User) (*tls.Config, error) {
	pair, err := p.sign(authority.Client(u.Name, validity))
	if err != nil {
		return nil, err
	}
	cfg := p.TLS()
	cfg.Certificates, cfg.GetClientCertificate = []tls.Certificate{pair.TLS()}, nil
	return cfg, nil
}

// DialOptions returns the options of an SDK client that logs in as the user.
func (p *Profile) DialOptions(u User) []conclave.Option {
	if p == nil {
		return nil // an open cluster
	}
	return []conclave.Option{conclave.WithTLS(p.TLS()), conclave.WithUser(u.Name, u.Password)}
}

// Env returns the environment variables with which the CLI logs in as the user. The
// caller adds the endpoints.
func (p *Profile) Env(u User) []string {
	if p == nil {
		return nil // an open cluster
	}
	ca, cert, key := p.ClientFiles()
	return []string{
		"CONCLAVE_CACERT=" + ca, "CONCLAVE_CERT=" + cert, "CONCLAVE_KEY=" + key,
		"CONCLAVE_USER=" + u.Name, "CONCLAVE_PASSWORD=" + u.Password,
	}
}
