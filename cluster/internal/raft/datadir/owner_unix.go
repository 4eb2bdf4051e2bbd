//go:build unix

package datadir

import (
	"fmt"
	"os"
	"syscall"
)

// CheckOwner returns an error if the node's files belong to another user. Opening them creates new
// files, which the node may be unable to read.
func (d Dir) CheckOwner() error {
	info, err := os.Stat(d.File(identityFile))
	if os.IsPermission(err) {
		return fmt.Errorf("%w: run this command as the owner of %s", err, d)
	}
	if err != nil {
		return nil // it has no node
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && int(stat.Uid) != os.Geteuid() {
		return fmt.Errorf("the files in %s belong to user ID %d, and its node might be unable to read those that this command creates there: "+
			"run the command as that user, with `sudo -u '#%[2]d'`", d, stat.Uid)
	}
	return nil
}
