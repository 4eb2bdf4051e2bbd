//go:build unix && !linux

package runner

import (
	"errors"
	"os/exec"
)

// adoptsOrphans is false, because init becomes the parent of an orphaned process.
const adoptsOrphans = false

// tie does nothing: only Linux can kill a command with its parent.
func tie(*exec.Cmd) (done func()) { return func() {} }

// reap does nothing, because there are no adopted processes.
func reap() bool { return true }

func reapLocked() bool { return true }

// hasChildren is true, because only the list of processes can tell.
func hasChildren() bool { return true }

// canKeep is false, because a keeper could not adopt the command's processes.
func canKeep() bool { return false }

func (*processTree) startKept() (func() exit, error) { return nil, errors.ErrUnsupported }
