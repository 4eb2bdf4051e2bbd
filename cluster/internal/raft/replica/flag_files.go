package replica

import (
	"bytes"
	"crypto/md5"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/fileutil"
)

// flagFiles are the files in which Dragonboat records its configuration at the first start, and after a change of
// hostname. It does not write them atomically, and panics if one is torn.
var flagFiles = []string{"NODEHOST.ID", "dragonboat.ds"}

// removeCorruptFlagFiles lets Dragonboat write them again. They contain nothing that the node's identity and
// configuration do not determine.
func removeCorruptFlagFiles(dir datadir.Dir) error {
	for _, name := range flagFiles {
		path := filepath.Join(dir.RaftLog(), name)
		content, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) || err == nil && validFlagFile(content) {
			continue
		}
		if err != nil && fileutil.Environmental(err) {
			return err
		}
		engineLog.Load().Warn().Err(err).Str("file", path).Msg("the file is incomplete or damaged, and is written again")
		if err := fileutil.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// validFlagFile reports whether content begins with the second half of the MD5 sum of the rest.
func validFlagFile(content []byte) bool {
	const sumBytes = md5.Size / 2
	if len(content) < sumBytes {
		return false
	}
	sum := md5.Sum(content[sumBytes:])
	return bytes.Equal(content[:sumBytes], sum[sumBytes:])
}
