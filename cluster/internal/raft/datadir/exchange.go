package datadir

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/fileutil"
)

// rebornDir is the directory in which the data for a new cluster is made. Once it has an identity,
// it is complete, and takes the place of the old data.
const rebornDir = "reborn"

// Staging returns the directory in which the data for a new cluster is built; see Exchange.
func (d Dir) Staging() Dir { return Dir(d.File(rebornDir)) }

// Replaced returns the directory in which Exchange keeps the data of the node with an identity.
func (d Dir) Replaced(id Identity) Dir { return Dir(d.File("before-" + api.FormatID(id.ClusterID))) }

// Exchange replaces the current data with the staged data, if there is any. It can be
// interrupted anywhere and continues at the next start. The identity moves last: until then, the
// old one determines where the old data goes.
func (d Dir) Exchange(ctx context.Context, log zerolog.Logger) error {
	staged := d.Staging()
	next, err := staged.Identity()
	if err != nil {
		return err
	}
	if next == nil {
		return os.RemoveAll(string(staged)) // a crash left it unfinished
	}
	old, err := d.Identity()
	if err != nil {
		return err
	}
	var before Dir
	if old != nil {
		before = d.Replaced(*old)
		if err := fileutil.MkdirAll(string(before)); err != nil {
			return err
		}
		if err := before.SaveIdentity(*old); err != nil {
			return err
		}
	}
	for _, name := range []string{startsFile, smDir, raftDir} {
		if old != nil && !exists(before.File(name)) && exists(d.File(name)) {
			if err := move(d.File(name), before.File(name)); err != nil {
				return err
			}
		}
		if err := Step(ctx, log, "set aside a part of the old data"); err != nil {
			return err
		}
		if exists(staged.File(name)) {
			if err := move(staged.File(name), d.File(name)); err != nil {
				return err
			}
		}
		if err := Step(ctx, log, "moved a part of the new data"); err != nil {
			return err
		}
	}
	if err := move(staged.File(identityFile), d.File(identityFile)); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(string(staged)), Step(ctx, log, "installed the new identity"))
}

// Step logs a step that can be the last one, if the process ends after it.
func Step(ctx context.Context, log zerolog.Logger, done string) error {
	log.Debug().Msg(done)
	return ctx.Err()
}

// move renames a file or directory to another directory of the same disk.
func move(from, to string) error {
	return errors.Join(fileutil.Rename(from, to), fileutil.SyncDir(filepath.Dir(from)))
}
