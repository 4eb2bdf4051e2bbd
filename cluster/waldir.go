package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// placeLog has the Raft log in Config.WALDir, if there is one. Then raft in the data directory is
// a link to a folder there, which no other node has: so the lock on the data directory is
// the log's as well, and the directory always knows where its log is. placeLog never makes a
// log for a node that had one (promise S2).
func (c *Cluster) placeLog() error {
	link := filepath.Join(c.cfg.Dir, raftDir)
	now, err := os.Readlink(link)
	linked := err == nil
	if c.cfg.WALDir == "" {
		if linked && !exists(now) {
			return fmt.Errorf("the Raft log of this node is in %s, which is missing: mount its disk or, if it was moved, name its new place with --wal-dir", now)
		}
		return nil
	}
	place, err := logPlace(c.cfg.WALDir, c.id.Incarnation)
	if err != nil {
		return err
	}
	dir := filepath.Dir(place)
	switch {
	case linked && now == place && exists(place):
		return nil
	case linked && exists(now):
		return fmt.Errorf("the Raft log of this node is in %s and not in %s: start it with --wal-dir %s, or first move that folder to %s",
			now, dir, filepath.Dir(now), dir)
	case !linked && exists(link):
		c.log.Warn().Msgf("--wal-dir has no effect, because the Raft log of this node is in %s: to move it, stop the node and run `mv %s %s`", link, link, place)
		return nil
	case !exists(place) && c.id.Complete:
		return fmt.Errorf("the Raft log of this node is not in %s (--wal-dir): mount its disk or, if it was moved, move it there as %s; "+
			"if it is lost, so is this node: see `conclave member replace`", dir, place)
	}
	if err := fileutil.MkdirAll(place); err != nil {
		return fmt.Errorf("--wal-dir: %w", err)
	}
	if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("--wal-dir: %w", err)
	}
	if err := errors.Join(os.Symlink(place, link), fileutil.SyncDir(c.cfg.Dir)); err != nil {
		return fmt.Errorf("--wal-dir: %w", err)
	}
	return nil
}

// logPlace returns the folder in Config.WALDir for the Raft log of a data directory.
func logPlace(walDir string, incarnation uint64) (string, error) {
	return filepath.Abs(filepath.Join(walDir, fmt.Sprintf("raft-%016x", incarnation)))
}

// logRoom returns the free bytes on the disk of the Raft log and how many must stay free, if it
// has a disk of its own.
func (c *Cluster) logRoom() (free, least int64, ok bool) {
	if c.cfg.WALDir == "" {
		return 0, 0, false
	}
	free, total, err := c.cfg.DiskRoom(filepath.Join(c.cfg.Dir, raftDir))
	return free, c.cfg.LeastRoom(total), err == nil
}
