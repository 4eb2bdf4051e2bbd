package launch

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/lockedfile"

	"github.com/conclavehq/conclave/internal/dev/testkit"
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

// Path builds the program, unless it is up to date, and returns
// where it is.
func (p Program) Path(t testing.TB) string {
	t.Helper()
	return p.PathIn(t, ".")
}

// PathIn is Path for a program that another module has, whose directory is given.
func (p Program) PathIn(t testing.TB, dir string) string {
	t.Helper()
	return testkit.Value(p.find(dir))(t)
}

// Find is Path for callers without a test, such as TestMain.
func (p Program) Find() (string, error) { return p.find(".") }

func (p Program) find(dir string) (string, error) {
	find, _ := programs.LoadOrStore(p, sync.OnceValues(func() (string, error) { return p.build(dir) }))
	return find.(func() (string, error))()
}

func (p Program) build(dir string) (string, error) {
	if path := os.Getenv(binaryVariable); path != "" && p == Conclave {
		return path, nil
	}
	cache, err := buildCache()
	if err != nil {
		return "", err
	}
	module, err := output(Go(dir, "env", "GOMOD"))
	if err != nil {
		return "", err
	}
	// Each checkout has its own copy, which go build leaves alone while it is up to date.
	// `go tool` would cache it too, but ignores -trimpath and so compiles all dependencies again.
	id := sha256.Sum256([]byte(module + " " + string(p)))
	binary := filepath.Join(cache, "conclave-programs", fmt.Sprintf("%x", id[:8]), path.Base(strings.TrimSuffix(string(p), "/v3")))
	unlock, err := lock(binary + ".lock")
	if err != nil {
		return "", fmt.Errorf("building %s: %w", p, err)
	}
	defer unlock()
	_, err = output(Go(dir, "build", "-ldflags=-s -w", "-o", binary, string(p)))
	return binary, err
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
