package system

import (
	"context"
	"crypto/tls"
	"path/filepath"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// Secured is a system with TLS on all ports, between nodes as well, and certificates on both
// sides.
type Secured struct {
	System
	// Dir has the certificates, which Certify makes.
	Dir string
}

// Name tells it from the system without TLS.
func (s Secured) Name() string { return s.System.Name() + "-tls" }

// Certify makes the certificates for up to three nodes on this machine and for the load.
func Certify(dir string) error {
	const validFor = 24 * time.Hour
	ca, err := authority.New("ca", validFor)
	if err != nil {
		return err
	}
	save := func(name string, pair authority.Pair, err error) error {
		if err != nil {
			return err
		}
		return pair.Save(filepath.Join(dir, name+".pem"), filepath.Join(dir, name+"-key.pem"))
	}
	if err := save("ca", ca, nil); err != nil {
		return err
	}
	for _, node := range []string{"n1", "n2", "n3"} {
		pair, err := ca.Issue(authority.Node(node, []string{"127.0.0.1"}, validFor))
		if err := save(node, pair, err); err != nil {
			return err
		}
	}
	pair, err := ca.Issue(authority.Client("load", validFor))
	return save("load", pair, err)
}

func (s Secured) file(name string) string { return filepath.Join(s.Dir, name) }

// Arguments are those without TLS, with https URLs and certificates.
func (s Secured) Arguments(self Node, all []Node) []string {
	arguments := withHTTPS(s.System.Arguments(self, all))
	for _, port := range []string{"--", "--peer-"} {
		arguments = append(arguments, port+"cert-file="+s.file(self.Name+".pem"), port+"key-file="+s.file(self.Name+"-key.pem"),
			port+"trusted-ca-file="+s.file("ca.pem"), port+"client-cert-auth")
	}
	return arguments
}

// Ready writes a key.
func (s Secured) Ready(ctx context.Context, endpoint string) error { return putReady(ctx, s, endpoint) }

// putReady writes a key through one node.
func putReady(ctx context.Context, s System, endpoint string) error {
	c, err := s.Dial(ctx, []string{endpoint})
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Put(ctx, "ready", "")
	return err
}

// Dial makes a client with its default settings and a certificate.
func (s Secured) Dial(ctx context.Context, endpoints []string) (Client, error) {
	cfg, err := s.clientTLS()
	if err != nil {
		return nil, err
	}
	return access{tls: cfg}.dial(ctx, s.System, withHTTPS(endpoints))
}

func (s Secured) clientTLS() (*tls.Config, error) {
	return secure.ForClient(secure.Files{CA: s.file("ca.pem"), Cert: s.file("load.pem"), Key: s.file("load-key.pem")}, secure.Files{})
}

// withHTTPS replaces the scheme of all URLs.
func withHTTPS(texts []string) []string {
	secured := make([]string, len(texts))
	for i, text := range texts {
		secured[i] = strings.ReplaceAll(text, "http://", "https://")
	}
	return secured
}
