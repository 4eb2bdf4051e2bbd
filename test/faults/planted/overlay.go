package planted

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

//go:embed patches
var patches embed.FS

// patched finds the files that a patch changes or adds.
var patched = regexp.MustCompile(`(?m)^\+\+\+ b/(.+)$`)

// Patched applies the patch of a plant to copies in dir of the files of the module in root. It returns the
// path of each copy by that of its original.
func (p Plant) Patched(ctx context.Context, root, dir string) (map[string]string, error) {
	patch, err := patches.ReadFile("patches/" + p.Name + ".patch")
	if err != nil {
		return nil, err
	}
	if root, err = filepath.Abs(root); err != nil {
		return nil, err
	}
	replace := make(map[string]string)
	for _, m := range patched.FindAllSubmatch(patch, -1) {
		name := filepath.FromSlash(string(m[1]))
		original, changed := filepath.Join(root, name), filepath.Join(dir, name)
		if err = copyIfThere(original, changed); err != nil {
			return nil, err
		}
		replace[original] = changed
	}
	apply := exec.CommandContext(ctx, "git", "apply", "-")
	apply.Dir, apply.Stdin = dir, strings.NewReader(string(patch))
	if out, err := apply.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("the patch of %s does not apply: %w\n%s", p.Name, err, out)
	}
	return replace, nil
}

// Overlay returns a file that makes `go build -overlay` read the patched copies. All that it writes is in
// dir, which has to stay until the build has ended.
func (p Plant) Overlay(ctx context.Context, root, dir string) (string, error) {
	replace, err := p.Patched(ctx, root, dir)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, text, 0o600)
}

// copyIfThere copies a file. If there is none, the patch adds it, or git says that it is
// missing.
func copyIfThere(from, to string) error {
	text, err := os.ReadFile(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err = os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	return os.WriteFile(to, text, 0o600)
}
