package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// AttachLog puts the Raft log in walDir, unless that is empty. Then raft in the data directory is
// a link to a directory there, which no other node has: so the lock on the data directory is
// the log's as well, and the directory always knows where its log is. AttachLog never makes a
// log for a node that had one (promise S2).
func (d Dir) AttachLog(walDir string, id Identity, log zerolog.Logger) error {
	link := d.RaftLog()
	now, err := os.Readlink(link)
	linked := err == nil
	if walDir == "" {
		if linked && !exists(now) {
			return fmt.Errorf("the Raft log of this node is in %s, which is missing: mount its disk or, if it was moved, set --wal-dir to its new location", now)
		}
		return nil
	}
	logDir, err := logTarget(walDir, id.Incarnation)
	if err != nil {
		return err
	}
	dir := filepath.Dir(logDir)
	switch {
	case linked && now == logDir && exists(logDir):
		return nil
	case linked && exists(now):
		return fmt.Errorf("the Raft log of this node is in %s and not in %s: start it with --wal-dir %s, or first move that directory to %s",
			now, dir, filepath.Dir(now), dir)
	case !linked && exists(link):
		log.Warn().Msgf("--wal-dir has no effect, because the Raft log of this node is in %s: to move it, stop the node and run `mv %s %s`", link, link, logDir)
		return nil
	case !linked && d.hasSetAside(logDir):
		return nil // CheckLog reports the log as missing, so the interrupted rebuild continues
	case !exists(logDir) && id.Complete:
		return fmt.Errorf("the Raft log of this node is not in %s (--wal-dir): mount its disk or, if it was moved, move it there as %s; "+
			"if the log is lost, this node must be replaced: see `conclave member replace`; "+
			"if no other node has its data, remove the link %s and run `conclave snapshot save --all FILE --data-dir %s`", dir, logDir, link, d)
	}
	if err := fileutil.MkdirAll(logDir); err != nil {
		return fmt.Errorf("--wal-dir: %w", err)
	}
	if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("--wal-dir: %w", err)
	}
	if err := errors.Join(os.Symlink(logDir, link), fileutil.SyncDir(string(d))); err != nil {
		return fmt.Errorf("--wal-dir: %w", err)
	}
	return nil
}

// logTarget returns the directory in walDir for the Raft log of a data directory.
func logTarget(walDir string, incarnation uint64) (string, error) {
	return filepath.Abs(filepath.Join(walDir, fmt.Sprintf("raft-%016x", incarnation)))
}

// LinkLog makes the Raft log of a staging directory a link into walDir, unless that is empty.
func (d Dir) LinkLog(walDir string, id Identity) error {
	if walDir == "" {
		return nil
	}
	logDir, err := logTarget(walDir, id.Incarnation)
	if err == nil {
		err = os.RemoveAll(logDir) // of an interrupted attempt
	}
	for _, dir := range []string{logDir, string(d)} {
		if err == nil {
			err = fileutil.MkdirAll(dir)
		}
	}
	if err == nil {
		err = os.Symlink(logDir, d.RaftLog())
	}
	if err != nil {
		return fmt.Errorf("--wal-dir: %w", err)
	}
	return nil
}

// LogFiles returns the files of the Raft log that match a pattern, below the directories for the host and the
// cluster. Unlike filepath.Glob, it reports a directory that cannot be read.
func (d Dir) LogFiles(pattern string) ([]string, error) {
	found, parts := []string{d.RaftLog()}, strings.Split("*/*/"+pattern, "/")
	for i, part := range parts {
		dirs := found
		found = nil
		for _, dir := range dirs {
			entries, err := os.ReadDir(dir)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			for _, e := range entries {
				if matches, _ := filepath.Match(part, e.Name()); matches && (i == len(parts)-1 || !e.Type().IsRegular()) {
					found = append(found, filepath.Join(dir, e.Name()))
				}
			}
		}
	}
	return found, nil
}
