package conformance

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// followInstallPage runs commands in dir, with the checkout's last commit as the repository.
func followInstallPage(t *testing.T, dir, commands string, env ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute) // go install compiles the server
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", commands)
	cmd.Dir, cmd.WaitDelay = dir, time.Second
	cmd.Env = slices.Concat(launch.Environment(), env,
		[]string{"REPOSITORY=file://" + absolute(t, checkout), "GIT_CONFIG_GLOBAL=" + filepath.Join(dir, "gitconfig")})
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s\n%v\n%s", commands, err, out)
	}
	return string(out)
}

// downloaded returns the modules whose source is in a module cache.
func downloaded(t *testing.T, cache string) (modules []string) {
	testkit.Must(t, fs.WalkDir(os.DirFS(filepath.Join(cache, "cache/download")), ".", func(path string, _ fs.DirEntry, err error) error {
		if module, _, ok := strings.Cut(path, "/@v/"); ok && strings.HasSuffix(path, ".zip") {
			modules = append(modules, module)
		}
		return err
	}))
	return modules
}

const sdkProgram = `package main

import (
	"fmt"

	conclave "github.com/conclavehq/conclave/sdk"
)

func main() { fmt.Println(conclave.InstanceServing) }
`

func TestInstallGo(t *testing.T) {
	testtier.Full(t)
	blocks, dir, cache := manual.Blocks(t, "install.md", "Go", 3), t.TempDir(), t.TempDir()
	settings, err := exec.Command("go", "env", "GOMODCACHE", "GOPROXY").Output()
	testkit.Must(t, err)
	// The new cache fills from the existing one, whose checksums are verified.
	ownCache, proxy, _ := strings.Cut(strings.TrimSpace(string(settings)), "\n")
	env := []string{
		"GOMODCACHE=" + cache, "GOPROXY=file://" + ownCache + "/cache/download," + proxy, "GOSUMDB=off",
		"GOFLAGS=" + os.Getenv("GOFLAGS") + " -modcacherw", "GOBIN=" + filepath.Join(dir, "bin"),
	}
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(sdkProgram), 0o600))
	if out := followInstallPage(t, dir, "go mod init example.com/app\n"+blocks[0]+blocks[1]+"go run .", env...); !strings.HasSuffix(out, "serving\n") {
		t.Errorf("the program printed:\n%s", out)
	}
	want := []string{
		"connectrpc.com/connect", "github.com/conclavehq/conclave", "github.com/google/go-cmp", "github.com/planetscale/vtprotobuf",
		"github.com/rogpeppe/go-internal", "github.com/tidwall/btree", "go.uber.org/goleak",
		"golang.org/x/sys", "golang.org/x/text", "google.golang.org/protobuf",
	}
	if got := downloaded(t, cache); !slices.Equal(got, want) {
		t.Errorf("the SDK downloads %q, want %q; tests that import the server belong in sdk/servertest", got, want)
	}
	if out := followInstallPage(t, dir, blocks[0]+blocks[2]+"bin/conclave --help", env...); !strings.Contains(out, "Usage:") {
		t.Errorf("the installed binary printed:\n%s", out)
	}
}

func TestInstallPageHasCurrentVersions(t *testing.T) {
	testtier.Full(t)
	page, err := os.ReadFile(filepath.Join(checkout, "docs/install.md"))
	testkit.Must(t, err)
	module, err := os.ReadFile(filepath.Join(checkout, "go.mod"))
	testkit.Must(t, err)
	versions := regexp.MustCompile("`([a-z][^ `]* v?[0-9]+[.][0-9.]+)`").FindAllSubmatch(page, -1)
	if len(versions) == 0 {
		t.Error("the page names no versions")
	}
	for _, version := range versions {
		if !strings.Contains(string(module), string(version[1])+"\n") {
			t.Errorf("go.mod does not have %s", version[1])
		}
	}
}

func TestInstallPython(t *testing.T) {
	testtier.Full(t)
	if _, err := exec.LookPath("hatchling"); err != nil && os.Getenv("CI") == "" {
		t.Skipf("run make test/clients/conformance: %v", err)
	}
	// Without an index, pip builds with the installed hatchling. Its variable for that is inverted.
	followInstallPage(t, t.TempDir(), manual.Blocks(t, "install.md", "Python", 1)[0]+"PYTHONPATH=site python3 -c 'import conclave; conclave.Client'",
		"PIP_NO_INDEX=1", "PIP_NO_BUILD_ISOLATION=0", "PIP_TARGET=site")
}
