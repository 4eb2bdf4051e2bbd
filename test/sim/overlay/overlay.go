// Package overlay builds programs with a deterministic variant of Go's standard library. It generates
// that variant from the installed toolchain for each build, with the edits in edits.go and the files in
// the directory added.
//
// Such a program has one thread, a fixed process ID and no source of entropy. Package world uses the
// hooks that the overlay adds.
package overlay

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"go/version"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

//go:embed added
var added embed.FS

// releases are the Go releases with which the edits were tested. Each of their patch releases is accepted if
// it has all anchors.
var releases = []string{"go1.26", "go1.27"}

// Go runs `go VERB ARGS` with the overlay and the build tag sim. more has further replacements, in the
// form that `go build -overlay` takes; it may be nil.
func Go(ctx context.Context, more map[string]string, verb string, args ...string) (err error) {
	installed, err := goRoot(ctx)
	if err != nil {
		return err
	}
	files, err := generate(filepath.Join(installed, "src"), edits)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "conclave-overlay-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	// The go command rejects overlays below the module cache, which is where it downloads toolchains.
	root := filepath.Join(dir, "goroot")
	if err := os.Symlink(installed, root); err != nil {
		return err
	}
	replace := make(map[string]string)
	maps.Copy(replace, more)
	for name, text := range files {
		edited := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(edited, []byte(text), 0o600); err != nil {
			return err
		}
		replace[filepath.Join(root, "src", name)] = edited
	}
	index := filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err = errors.Join(err, os.WriteFile(index, text, 0o600)); err != nil {
		return err
	}
	// Without paths and version control data, equal sources give equal binaries, and so equal runs.
	flags := []string{verb, "-trimpath", "-buildvcs=false", "-tags=sim", "-gcflags=all=-dwarf=false", "-ldflags=-w", "-overlay=" + index}
	cmd := exec.CommandContext(ctx, filepath.Join(root, "bin", "go"), append(flags, args...)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOROOT="+root, "GOTOOLCHAIN=local")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go %s with the simulation's overlay: %w\n%s", verb, errors.Join(ctx.Err(), err), out)
	}
	return nil
}

// toolchain has the variables of `go env` that decide whether the overlay applies.
type toolchain struct{ GOROOT, GOVERSION, GOOS, GOARCH string }

func (t toolchain) check() error {
	switch {
	case t.GOOS != "linux" || t.GOARCH != "amd64":
		return fmt.Errorf("simulation needs linux/amd64, not %s/%s", t.GOOS, t.GOARCH)
	case !slices.Contains(releases, version.Lang(t.GOVERSION)):
		return fmt.Errorf("simulation needs %s, not %s: set GOTOOLCHAIN, or port test/sim/overlay/edits.go and add the release to releases", strings.Join(releases, " or "), t.GOVERSION)
	}
	return nil
}

// goRoot returns the directory of the selected toolchain.
func goRoot(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "env", "-json").Output()
	if err != nil {
		return "", fmt.Errorf("go env: %w", err)
	}
	var t toolchain
	if err := json.Unmarshal(out, &t); err != nil {
		return "", fmt.Errorf("go env: %w", err)
	}
	return t.GOROOT, t.check()
}

// generate returns the edited and the added files, by their paths below source. The error lists every
// edit that does not apply.
func generate(source string, edits []edit) (map[string]string, error) {
	files := make(map[string]string)
	entries, err := added.ReadDir("added")
	errs := []error{err}
	for _, entry := range entries {
		text, err := added.ReadFile("added/" + entry.Name())
		files[strings.TrimSuffix(entry.Name(), ".txt")+"/sim.go"], errs = string(text), append(errs, err)
	}
	for _, e := range edits {
		if files[e.file] == "" {
			text, err := os.ReadFile(filepath.Join(source, e.file))
			files[e.file], errs = string(text), append(errs, err)
		}
		if n := strings.Count(files[e.file], e.anchor); n != 1 {
			errs = append(errs, fmt.Errorf("%s has %q %d times instead of once: update that edit in test/sim/overlay/edits.go", e.file, e.anchor, n))
		}
		files[e.file] = strings.Replace(files[e.file], e.anchor, strings.Replace(e.with, "@", e.anchor, 1), 1)
	}
	return files, errors.Join(errs...)
}
