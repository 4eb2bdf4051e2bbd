package logfile

import (
	"errors"
	"os"
	"path/filepath"
)

const probeName = "probe"

// Probe is a file beside the log that is never read. Writes to it show how the disk responds.
type Probe struct{ file *os.File }

// OpenProbe creates the file in the directory of the Raft log, and allocates its one byte, so that
// later writes need no disk space.
func OpenProbe(dir string) (*Probe, error) {
	file, err := os.OpenFile(filepath.Join(dir, probeName), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	if _, err := file.WriteString("\n"); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &Probe{file}, nil
}

// Write overwrites the byte, and syncs it like a log entry. A failure goes to OnFailure.
func (p *Probe) Write() {
	defer begin("syncdata", probeName)()
	_, err := p.file.WriteAt([]byte("\n"), 0)
	if err == nil {
		err = syncData(p.file, p.file.Fd())
	}
	_ = reported(err)
}

// Close closes the file.
func (p *Probe) Close() { _ = p.file.Close() }
