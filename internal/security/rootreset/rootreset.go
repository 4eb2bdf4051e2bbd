// Package rootreset passes a new password for the user root to a running node, through a file in
// its data directory. Write access to that directory is the authorization: it already gives full
// control of the node. No request over the network can create the file.
package rootreset

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// fileName is the file with the bcrypt hash and, on a second line, the time at which the request
	// expires. The node removes it once the password is set.
	fileName = "reset-root"
	// maxBytes is more than a request has.
	maxBytes = 128
	// lifetime keeps the request of a killed command from changing the password at a later start,
	// or in a copy of the directory.
	lifetime = 30 * time.Second
	// Interval is how often a node looks for a request.
	Interval = time.Second
)

// ErrNotApplied means that no node confirmed the request in time.
var ErrNotApplied = errors.New("the node did not confirm the new password")

// Request asks the node that runs in dir to set root's password, and waits until it has or ctx
// is done. It leaves no request behind.
func Request(ctx context.Context, dir, password string) error {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, fileName)
	if err := publish(path, encode(hash, time.Now().Add(lifetime))); err != nil {
		return err
	}
	for pause.For(ctx, Interval/10) {
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(ErrNotApplied, err)
}

// publish creates a file atomically. The node may run as another user, so the directory's mode
// protects the file, as it does the stored hashes.
func publish(path string, data []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), fileName+".*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Chmod(0o644), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

func encode(hash []byte, expires time.Time) []byte {
	return fmt.Appendf(nil, "%s\n%s", hash, expires.UTC().Format(time.RFC3339))
}

// read returns the request in a file, a nil hash if there is no file.
func read(path string) (hash []byte, expires time.Time, err error) {
	foreign := fmt.Errorf("%s was not written by `conclave auth reset-root`: remove it", path)
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return nil, expires, foreign
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, expires, nil
	}
	if err != nil {
		return nil, expires, err
	}
	data, err := io.ReadAll(io.LimitReader(f, maxBytes))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, expires, err
	}
	hash, end, _ := bytes.Cut(data, []byte("\n"))
	expires, err = time.Parse(time.RFC3339, string(end))
	if _, invalid := bcrypt.Cost(hash); invalid != nil || err != nil { // the errors may quote the content
		return nil, expires, foreign
	}
	return hash, expires, nil
}

// Pending returns the requested password hash, nil if there is no request. An expired request is
// an error. It stays in place, because its removal would be taken for a confirmation.
func Pending(dir string, now time.Time) ([]byte, error) {
	path := filepath.Join(dir, fileName)
	hash, expires, err := read(path)
	if hash != nil && now.After(expires) {
		return nil, fmt.Errorf("%s was left by an interrupted `conclave auth reset-root` and has expired: remove it, or run the command again", path)
	}
	return hash, err
}

// Confirm removes the request for a hash, unless another one has replaced it.
func Confirm(dir string, hash []byte) error {
	path := filepath.Join(dir, fileName)
	if current, _, err := read(path); err != nil || !bytes.Equal(current, hash) {
		return err
	}
	return fileutil.RemoveAll(path)
}
