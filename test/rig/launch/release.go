package launch

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

//go:embed releases.txt
var releases string

// Releases returns the commits of all releases, oldest first.
func Releases() []string { return strings.Fields(releases) }

// LastVersion is the version that [LastRelease] reports.
const LastVersion = "0.7.0"

// LastRelease returns the commit of the newest release.
func LastRelease() string {
	all := Releases()
	return all[len(all)-1]
}

// Release returns the path of the static conclave binary of a release. The binary is built
// once and cached for all test processes. The test is skipped as described at [Source].
func Release(t testing.TB, commit string) string {
	t.Helper()
	source := Source(t, commit)
	name := strings.Join([]string{commit, runtime.Version(), runtime.GOARCH}, "-")
	dir, err := cached(name, func(dir string) error {
		_, err := output(Go(source, "build", "-ldflags=-s -w", "-o", dir, "./cmd/conclave"))
		return err
	})
	if err != nil {
		t.Fatalf("building release %s: %v", commit, err)
	}
	return filepath.Join(dir, "conclave")
}

// Source returns a directory with the source of a release. It is shared and must not be
// modified. The test is skipped under -short. Without the git history it is skipped too,
// unless the environment variable CI is set: then it fails.
func Source(t testing.TB, commit string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("needs a release from the git history")
	}
	gitDir, err := output(exec.Command("git", "rev-parse", "--absolute-git-dir"))
	if err == nil {
		_, err = output(exec.Command("git", "cat-file", "-e", commit+"^{commit}"))
	}
	if err != nil {
		stop := t.Skipf
		if os.Getenv("CI") != "" {
			stop = t.Fatalf
		}
		stop("release %s needs a full clone (git fetch --unshallow): %v", commit, err)
	}
	dir, err := cached(commit, func(dir string) error {
		archive := filepath.Join(t.TempDir(), "release.tar")
		if _, err := output(exec.Command("git", "--git-dir", gitDir, "archive", "-o", archive, commit)); err != nil {
			return err
		}
		_, err := output(exec.Command("tar", "-xf", archive, "-C", dir))
		return err
	})
	if err != nil {
		t.Fatalf("unpacking release %s: %v", commit, err)
	}
	return dir
}

// cached returns the named directory of the release cache. If it does not exist, fill
// creates its content first.
func cached(name string, fill func(dir string) error) (string, error) {
	cache, err := buildCache()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "conclave-releases", name)
	unlock, err := lock(dir + ".lock")
	if err != nil {
		return "", err
	}
	defer unlock()
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return dir, err
	}
	partial := dir + ".partial" // an interrupted run may have left one
	if err := errors.Join(os.RemoveAll(partial), os.Mkdir(partial, 0o777)); err != nil {
		return "", err
	}
	if err := fill(partial); err != nil {
		return "", err
	}
	return dir, os.Rename(partial, dir)
}

// output runs a command and returns its trimmed standard output.
func output(cmd *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
