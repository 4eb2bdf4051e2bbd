package cli

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"

	conclave "github.com/conclavehq/conclave/sdk"
)

// A backlog can drain at a limit on space once a nack has the rejection. A worker sees only the exit code of
// its command, so a nested conclave leaves that rejection in a file.
const rejectionVariable = "CONCLAVE_REJECTION_FILE"

// RejectionFile is the name of such a file.
type RejectionFile string

// NewRejectionFile returns an unused name. It creates no file.
func NewRejectionFile() RejectionFile {
	return RejectionFile(filepath.Join(os.TempDir(), "conclave-rejection-"+rand.Text()))
}

// Variable returns the entry for the environment of the command.
func (f RejectionFile) Variable() string { return rejectionVariable + "=" + string(f) }

// Take removes the file, and returns its text if it existed.
func (f RejectionFile) Take() string {
	text, err := os.ReadFile(string(f))
	if err == nil {
		_ = os.Remove(string(f)) // it is a temporary file
	}
	return string(text)
}

// ReportRejection passes an error to the worker that runs this program, if it is a rejection for lack of space.
func ReportRejection(err error) {
	name := os.Getenv(rejectionVariable)
	if e, ok := errors.AsType[*conclave.Error](err); ok && name != "" && LacksSpace(e) {
		_ = os.WriteFile(name, []byte(e.Message), 0o600) // without it, this is an ordinary failure
	}
}

// LacksSpace reports whether an error is the rejection of a quota, a disk limit or the memory limit.
func LacksSpace(err error) bool {
	return errors.Is(err, conclave.ErrQuotaExceeded) || errors.Is(err, conclave.ErrNoSpace)
}
