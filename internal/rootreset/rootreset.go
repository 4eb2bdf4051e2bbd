// Package rootreset passes a new password for the user root to a running node, through a file in
// its data directory. Write access to that directory is the authorization: it already gives full
// control of the node. No request over the network can create the file.
package rootreset

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// fileName is the file with the bcrypt hash. The node removes it once the password is set.
	fileName = "reset-root"
	// maxBytes is more than a bcrypt hash has.
	maxBytes = 128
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
	if err := publish(path, hash); err != nil {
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

// Pending returns the requested password hash, nil if there is no request.
func Pending(dir string) ([]byte, error) {
	f, err := os.Open(filepath.Join(dir, fileName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	hash, err := io.ReadAll(io.LimitReader(f, maxBytes))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	if _, err := bcrypt.Cost(hash); err != nil { // the error may quote the content
		return nil, fmt.Errorf("%s was not written by `conclave auth reset-root`: remove it", f.Name())
	}
	return hash, nil
}

// Confirm removes the request.
func Confirm(dir string) error {
	if err := os.Remove(filepath.Join(dir, fileName)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
