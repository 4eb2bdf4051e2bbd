package secure

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// file is the result of reading one of a port's files. name is that of its setting.
type file struct {
	name, path string
	data       []byte
	err        error
}

// contents are all files of a port.
type contents struct{ cert, key, clientCert, clientKey, ca, revoked file }

func (c *contents) all() [6]*file {
	return [...]*file{&c.cert, &c.key, &c.clientCert, &c.clientKey, &c.ca, &c.revoked}
}

// equal reports whether two reads had the same result.
func (c *contents) equal(other *contents) bool {
	for i, a := range c.all() {
		if b := other.all()[i]; !bytes.Equal(a.data, b.data) || (a.err == nil) != (b.err == nil) {
			return false
		}
	}
	return true
}

// read reads the files of a port. Each file has its own error.
func (c *Config) read() *contents {
	files := &contents{
		cert:       readFile(c.Names.Cert, c.Files.Cert),
		key:        readFile(c.Names.Key, c.Files.Key),
		clientCert: readFile(c.Names.ClientCert, c.Files.ClientCert),
		clientKey:  readFile(c.Names.ClientKey, c.Files.ClientKey),
		ca:         readFile(c.Names.CA, c.Files.CA),
		revoked:    readFile(c.Names.Revoked, c.Files.Revoked),
	}
	if c.Auto != nil {
		files.cert.err = c.Auto.fill(c, files)
	}
	return files
}

func readFile(name, path string) file {
	f := file{name: name, path: path}
	if path == "" {
		return f
	}
	if f.data, f.err = fileutil.ReadText(path); f.err != nil {
		f.err = unreadable(name, path, f.err)
	}
	return f
}

// ExposedKey returns a warning if all users of this machine have access to a key file, and ""
// otherwise. name is that of its setting.
func ExposedKey(name, path string) string {
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm()&0o007 == 0 || runtime.GOOS == "windows" {
		return "" // reading the file reports the error
	}
	return fmt.Sprintf("%s: %s has mode %04o, so every user of this machine can read the key: run `chmod 600 %[2]s`, or set defaultMode: 0440 on a Kubernetes Secret volume",
		name, path, info.Mode().Perm())
}

func unreadable(name, path string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s: file %s does not exist: `conclave cert` generates certificates, keys and revocation lists", name, path)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s: no permission to read %s: change its owner to the user that runs this process", name, path)
	}
	return fmt.Errorf("%s: %w", name, err)
}
