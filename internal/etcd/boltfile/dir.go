package boltfile

import (
	"os"
	"path/filepath"
)

// Database returns the database file in the data directory of an etcd, and whether dir is
// one.
func Database(dir string) (path string, found bool) {
	path = filepath.Join(dir, "member", "snap", "db")
	_, err := os.Stat(path)
	return path, err == nil
}
