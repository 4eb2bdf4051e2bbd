package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// rebornDir is the folder in which the data for a new cluster is made. Once it has an identity,
// it is complete, and takes the place of the old data.
const rebornDir = "reborn"

// beforeDir is the folder with the data that a node had in another cluster.
func beforeDir(id *identity) string { return "before-" + formatID(id.ClusterID) }

// exchange puts data that was made aside into the place of the old, if there is any. It can be
// interrupted anywhere and goes on at the next start. The identity moves last: until then, the
// old one tells where the old data goes.
func exchange(ctx context.Context, dir string, log zerolog.Logger) error {
	aside := filepath.Join(dir, rebornDir)
	next, err := loadIdentity(aside)
	if err != nil {
		return err
	}
	if next == nil {
		return os.RemoveAll(aside) // a crash left it unfinished
	}
	old, err := loadIdentity(dir)
	if err != nil {
		return err
	}
	before := ""
	if old != nil {
		before = filepath.Join(dir, beforeDir(old))
		if err := fileutil.MkdirAll(before); err != nil {
			return err
		}
		if err := old.save(before); err != nil {
			return err
		}
	}
	for _, name := range []string{startsFile, smDir, raftDir} {
		if old != nil && !exists(filepath.Join(before, name)) && exists(filepath.Join(dir, name)) {
			if err := move(filepath.Join(dir, name), filepath.Join(before, name)); err != nil {
				return err
			}
		}
		if err := step(ctx, log, "kept a part of the old data"); err != nil {
			return err
		}
		if exists(filepath.Join(aside, name)) {
			if err := move(filepath.Join(aside, name), filepath.Join(dir, name)); err != nil {
				return err
			}
		}
		if err := step(ctx, log, "moved a part of the new data"); err != nil {
			return err
		}
	}
	if err := move(filepath.Join(aside, identityFile), filepath.Join(dir, identityFile)); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(aside), step(ctx, log, "took the new identity"))
}

// step logs a step that can be the last one, if the process ends after it.
func step(ctx context.Context, log zerolog.Logger, done string) error {
	log.Debug().Msg(done)
	return ctx.Err()
}

// move renames a file or directory to another folder of the same disk.
func move(from, to string) error {
	return errors.Join(fileutil.Rename(from, to), fileutil.SyncDir(filepath.Dir(from)))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
