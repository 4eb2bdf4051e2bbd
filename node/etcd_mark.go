package node

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// etcdMark identifies the etcd database that was converted. etcd writes to it at every start.
type etcdMark struct {
	// Modified is the database's modification time. It changes if the same snapshot is restored
	// again, which its Sum may not.
	Modified int64  `json:"modified"`
	Sum      string `json:"sum"`
	// Witness is the modification time of the data directory's lock file. It changes only if the
	// whole directory is copied without its times.
	Witness int64 `json:"witness"`
	// Settings are those on which the conversion depends.
	Settings string `json:"settings"`
}

func conversionSettings(cfg *cluster.Config) string {
	return fmt.Sprintf("name %q, %d data shards, forced %t, format %d", cfg.Name, cfg.DataShards, cfg.ForceNewCluster, entry.Format)
}

func newEtcdMark(cfg *cluster.Config, database string) (string, error) {
	sum, err := fileSum(database)
	if err != nil {
		return "", err
	}
	mark, err := json.Marshal(etcdMark{Modified: modified(database), Sum: sum, Witness: witness(cfg.Dir), Settings: conversionSettings(cfg)})
	return string(mark), err
}

// parseEtcdMark returns nil for an empty text.
func parseEtcdMark(text string) (*etcdMark, error) {
	if text == "" {
		return nil, nil
	}
	mark := &etcdMark{}
	return mark, json.Unmarshal([]byte(text), mark)
}

// matches reports whether a database is the one that was converted. It is false for a nil mark.
func (m *etcdMark) matches(dir, database string) (bool, error) {
	switch {
	case m == nil:
		return false, nil
	case m.Witness == witness(dir):
		return m.Modified == modified(database), nil
	}
	sum, err := fileSum(database)
	return sum == m.Sum, err
}

func witness(dir string) int64 { return modified(filepath.Join(dir, "LOCK")) }

// modified returns a file's modification time in nanoseconds, or 0 if it has none.
func modified(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.ModTime().UnixNano()
}

func fileSum(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return hex.EncodeToString(sum.Sum(nil)), err
}
