package launch

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/lockedfile"
)

// Program is a command that is built for the tests, by its package. The go.mod of the
// tests that use it has it among its tools.
type Program string

// Conclave is the program under test.
const Conclave Program = "github.com/conclavehq/conclave/cmd/conclave"

// binaryVariable names a conclave binary to test instead of the one that is built
// from this checkout.
const binaryVariable = "CONCLAVE_TEST_BINARY"

var programs sync.Map // of Program to func() (string, error)

// Path builds the program, unless the go command has it in its cache, and returns
// where it is.
func (p Program) Path(t testing.TB) string {
	t.Helper()
	return p.PathIn(t, ".")
}

// PathIn is Path for a program that another module has, whose directory is given.
func (p Program) PathIn(t testing.TB, dir string) string {
	t.Helper()
	find, _ := programs.LoadOrStore(p, sync.OnceValues(func() (string, error) { return p.build(dir) }))
	path, err := find.(func() (string, error))()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func (p Program) build(dir string) (string, error) {
	if path := os.Getenv(binaryVariable); path != "" && p == Conclave {
		return path, nil
	}
	cache, err := buildCache()
	if err != nil {
		return "", err
	}
	// Two go commands that build the same program write the same file of the cache, and
	// starting it meanwhile fails with "text file busy".
	unlock, err := lock(filepath.Join(cache, "conclave-tests.lock"))
	if err != nil {
		return "", fmt.Errorf("building %s: %w", p, err)
	}
	defer unlock()
	return output(Go(dir, "tool", "-n", string(p)))
}

// Go returns a go command that runs in dir with the build settings of the shipped binary,
// regardless of how the test was built. With -trimpath, identical packages in different
// directories share their entries in the build cache.
func Go(dir string, args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOFLAGS="+os.Getenv("GOFLAGS")+" -trimpath -buildvcs=false -race=false")
	return cmd
}

// buildCache returns the directory of the go command's build cache.
func buildCache() (string, error) { return output(exec.Command("go", "env", "GOCACHE")) }

// lock acquires a lock that all test processes share.
func lock(path string) (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return nil, err
	}
	return lockedfile.MutexAt(path).Lock()
}
