package authority

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// The types of PEM blocks.
const (
	certBlock = "CERTIFICATE"
	keyBlock  = "PRIVATE KEY"
	listBlock = "X509 CRL"
)

// Load reads a certificate and its key from PEM files.
func Load(certFile, keyFile string) (Pair, error) {
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return Pair{}, err
	}
	key, ok := pair.PrivateKey.(crypto.Signer)
	if !ok {
		return Pair{}, fmt.Errorf("%s contains a key that cannot be used for signing", keyFile)
	}
	return Pair{pair.Leaf, key}, nil
}

// PEM encodes the certificate and the key.
func (p Pair) PEM() (cert, key []byte, err error) {
	der, err := x509.MarshalPKCS8PrivateKey(p.Key)
	return pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: p.Cert.Raw}), pem.EncodeToMemory(&pem.Block{Type: keyBlock, Bytes: der}), err
}

// Save writes the pair to PEM files, of which only the owner can read the key. It fails
// if one of them exists.
func (p Pair) Save(certFile, keyFile string) error {
	cert, key, err := p.PEM()
	if err != nil {
		return err
	}
	if _, err := os.Lstat(certFile); err == nil {
		return &fs.PathError{Op: "create", Path: certFile, Err: fs.ErrExist} // before a key is made that fits nothing
	}
	if err := create(keyFile, 0o600, key); err != nil {
		return err
	}
	if err := create(certFile, 0o644, cert); err != nil {
		return errors.Join(err, os.Remove(keyFile))
	}
	return nil
}

func create(name string, mode os.FileMode, text []byte) error {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}

// Revoke adds certificates in PEM files to the CA's list of revoked ones, which it creates
// if it does not exist.
func (ca Pair) Revoke(list string, certFiles ...string) error {
	earlier, err := ca.readRevoked(list)
	if err != nil {
		return err
	}
	var certs []*x509.Certificate
	for _, file := range certFiles {
		text, err := fileutil.ReadText(file)
		if err != nil {
			return err
		}
		block, _ := pem.Decode(text)
		if block == nil || block.Type != certBlock {
			return fmt.Errorf("%s has no certificate in PEM format", file)
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return fmt.Errorf("%s has a damaged certificate: %w", file, err)
		}
		if err := cert.CheckSignatureFrom(ca.Cert); err != nil {
			return fmt.Errorf("%s was not signed by this CA: %w", file, err)
		}
		if cert.Equal(ca.Cert) {
			return fmt.Errorf("%s is the CA certificate, which cannot be revoked: replace the CA and all of its certificates", file)
		}
		certs = append(certs, cert)
	}
	der, err := ca.Revoked(earlier, certs...)
	if err != nil {
		return err
	}
	return fileutil.WriteFile(list, pem.EncodeToMemory(&pem.Block{Type: listBlock, Bytes: der}))
}

// readRevoked returns the entries of the CA's revocation list, which need not exist.
func (ca Pair) readRevoked(list string) ([]x509.RevocationListEntry, error) {
	text, err := os.ReadFile(list)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s is not a revocation list in PEM format", list)
	}
	old, err := x509.ParseRevocationList(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", list, err)
	}
	if err := old.CheckSignatureFrom(ca.Cert); err != nil {
		return nil, fmt.Errorf("%s was issued by a different CA: %w", list, err)
	}
	return old.RevokedCertificateEntries, nil
}

// ErrRevoked is the error of Renew for a revoked certificate.
var ErrRevoked = errors.New("the certificate is revoked")

// Renew replaces a certificate's file atomically, unless the revocation list has it. The key, names and
// uses stay the same. So does the serial number, so that a revocation covers all certificates for the key.
func (ca Pair) Renew(certFile, keyFile, list string, validFor time.Duration) (Pair, error) {
	old, err := Load(certFile, keyFile)
	if err != nil {
		return Pair{}, err
	}
	revoked, err := ca.readRevoked(list)
	switch {
	case err != nil:
		return Pair{}, err
	case old.Cert.IsCA:
		return Pair{}, errors.New("it is a CA, which must be rotated instead; see docs/security.md")
	case old.Cert.CheckSignatureFrom(ca.Cert) != nil:
		return Pair{}, errors.New("another CA has issued it; set --dir to that CA's directory, or issue a new certificate")
	case time.Now().After(ca.Cert.NotAfter):
		return Pair{}, errors.New("the CA has expired; rotate it, as docs/security.md describes")
	case slices.ContainsFunc(revoked, func(e x509.RevocationListEntry) bool { return e.SerialNumber.Cmp(old.Cert.SerialNumber) == 0 }):
		return Pair{}, ErrRevoked
	}
	old.Cert.NotBefore, old.Cert.NotAfter = time.Time{}, time.Now().Add(validFor)
	renewed, err := ca.Sign(old.Cert, old.Key)
	if err != nil {
		return Pair{}, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: renewed.Cert.Raw})
	return renewed, fileutil.WriteFileMode(certFile, text, 0o644)
}
