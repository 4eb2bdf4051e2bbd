package secure

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"sync"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// Default returns the configuration of a client without one of its own: the system's CAs.
func Default() *tls.Config { return &tls.Config{MinVersion: tls.VersionTLS12} }

// ForClient returns the configuration of a client with these files, each of which may be
// missing. Without a CA, servers are checked with the system's. The certificate and the key
// are read at each handshake. names are how errors call the files.
func ForClient(files, names Files) (*tls.Config, error) {
	cfg := Default()
	if files.CA != "" {
		text, err := fileutil.ReadText(files.CA)
		if err != nil {
			return nil, unreadable(names.CA, files.CA, err)
		}
		cas, err := parseCAs(names.CA, files.CA, text)
		if err != nil {
			return nil, err
		}
		cfg.RootCAs = x509.NewCertPool()
		for _, ca := range cas {
			cfg.RootCAs.AddCert(ca)
		}
	}
	if files.Cert == "" && files.Key == "" {
		return cfg, nil
	}
	if files.Cert == "" || files.Key == "" {
		return nil, fmt.Errorf("%s and %s must be set together", names.Cert, names.Key)
	}
	load := func() (*tls.Certificate, error) {
		var texts [2][]byte
		for i, file := range []struct{ name, path string }{{names.Cert, files.Cert}, {names.Key, files.Key}} {
			var err error
			if texts[i], err = fileutil.ReadText(file.path); err != nil {
				return nil, unreadable(file.name, file.path, err)
			}
		}
		pair, err := tls.X509KeyPair(texts[0], texts[1])
		if err != nil {
			return nil, fmt.Errorf("%s and %s: %w", names.Cert, names.Key, err)
		}
		return &pair, nil
	}
	if _, err := load(); err != nil {
		return nil, err
	}
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return load() }
	return cfg, nil
}

// Reloadable reports whether a file can be read more than once, unlike a pipe.
func Reloadable(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// ReloadingCAs returns a function that reads the CAs in a file. While the file is missing or
// invalid, as during its replacement, it returns the last valid ones, at first those given.
func ReloadingCAs(path string, first *x509.CertPool) func() *x509.CertPool {
	var mu sync.Mutex
	current := trust{roots: first}
	return func() *x509.CertPool {
		mu.Lock()
		defer mu.Unlock()
		_ = current.loadCAs(readFile("", path), false) // an error leaves it unchanged
		return current.roots
	}
}
