package secure

import (
	"crypto/ed25519"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/security/authority"
)

// Auto makes a port's certificate, and a new one when it has expired.
type Auto struct {
	ValidFor time.Duration
	// Dir keeps the certificate of a port for clients, in cert.pem, so that they can check
	// it. It is valid for Hosts.
	Dir   string
	Hosts []string
	// Secret is a word that only the nodes of a cluster know. A port for peers derives
	// from it the key of a CA, which is the same on all nodes. So who knows the word passes
	// for any node.
	Secret string

	cert, key, ca []byte
	until         time.Time
}

const (
	autoCert = "cert.pem"
	autoKey  = "key.pem"
	// guesses makes trying words for Secret expensive.
	guesses = 100_000
)

// fill sets the files that Auto replaces.
func (a *Auto) fill(c *Config, files *contents) error {
	if !time.Now().Before(a.until) {
		var pair authority.Pair
		var err error
		if c.Kind == Peers {
			pair, err = a.fromSecret(c.Node)
		} else {
			pair, err = a.fromDir()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", c.Names.Cert, err)
		}
		if a.cert, a.key, err = pair.PEM(); err != nil {
			return err
		}
		a.until = pair.Cert.NotAfter
	}
	files.cert.data, files.key.data = a.cert, a.key
	if c.Kind == Peers {
		files.ca.data = a.ca
	}
	return nil
}

func (a *Auto) fromSecret(node string) (authority.Pair, error) {
	seed, err := pbkdf2.Key(sha256.New, a.Secret, []byte("conclave peers"), guesses, ed25519.SeedSize)
	if err != nil {
		return authority.Pair{}, err
	}
	ca, err := authority.Pair{}.Sign(authority.CA("conclave peers", a.ValidFor), ed25519.NewKeyFromSeed(seed))
	if err != nil {
		return authority.Pair{}, err
	}
	if a.ca, _, err = ca.PEM(); err != nil {
		return authority.Pair{}, err
	}
	return ca.Issue(authority.Node(node, nil, a.ValidFor))
}

// fromDir returns the certificate in Dir, or makes it.
func (a *Auto) fromDir() (authority.Pair, error) {
	cert, key := filepath.Join(a.Dir, autoCert), filepath.Join(a.Dir, autoKey)
	pair, err := authority.Load(cert, key)
	switch {
	case err == nil && a.fits(pair.Cert):
		return pair, nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return pair, fmt.Errorf("cannot use the certificate in %s: delete the directory to get a new one (%w)", a.Dir, err)
	}
	if err := fileutil.MkdirAll(a.Dir); err != nil {
		return pair, err
	}
	for _, file := range []string{cert, key} {
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return pair, err
		}
	}
	if pair, err = (authority.Pair{}).Issue(authority.Server("conclave", a.Hosts, a.ValidFor)); err != nil {
		return pair, err
	}
	return pair, pair.Save(cert, key)
}

// fits reports whether a certificate has not expired and is valid for all hosts.
func (a *Auto) fits(cert *x509.Certificate) bool {
	return time.Now().Before(cert.NotAfter) &&
		!slices.ContainsFunc(a.Hosts, func(host string) bool { return cert.VerifyHostname(host) != nil })
}
