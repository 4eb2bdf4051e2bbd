package logfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

const probeName = "probe"

// Probe is a file beside the log that is never read. Writes to it show how the disk responds.
type Probe struct{ file *os.File }

// OpenProbe creates the file in the directory of the Raft log.
func OpenProbe(dir string) (*Probe, error) {
	file, err := os.OpenFile(filepath.Join(dir, probeName), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	return &Probe{file}, nil
}

// Write overwrites the byte, and syncs it like a log entry. A failure goes to OnFailure, unless the disk
// is full: on a copy-on-write file system, even an overwrite needs space.
func (p *Probe) Write() {
	defer begin("syncdata", probeName)()
	_, err := p.file.WriteAt([]byte("\n"), 0)
	if err == nil {
		err = syncData(p.file, p.file.Fd())
	}
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		_ = reported(err)
	}
}

// Close closes the file.
func (p *Probe) Close() { _ = p.file.Close() }
