package lint

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeSpan = regexp.MustCompile("`([^`]+)`")
	// pathLike matches a relative path or glob with at least one slash, and captures its first element.
	pathLike = regexp.MustCompile(`^([\w.-]+)/[\w.*/-]*$`)
)

// namedPaths returns the code spans of a page that are paths below one of the top-level
// directories. The placeholder NAME becomes a wildcard.
func namedPaths(page string, topLevel []string) []string {
	var paths []string
	for _, span := range codeSpan.FindAllStringSubmatch(fence.ReplaceAllString(page, ""), -1) {
		if m := pathLike.FindStringSubmatch(span[1]); m != nil && slices.Contains(topLevel, m[1]) {
			paths = append(paths, path.Clean(strings.ReplaceAll(strings.TrimSuffix(m[0], "..."), "NAME", "*")))
		}
	}
	return paths
}

func TestNamedPaths(t *testing.T) {
	page := "`a b` `sdk/NAME.go`, `sdk/`, `sdk/x/...`, `invoice/42`, `/sdk/y`, `sdk`\n```\n`sdk/z`\n```\n"
	if got, want := namedPaths(page, []string{"sdk"}), []string{"sdk/*.go", "sdk", "sdk/x"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestDocumentPaths checks that each repository path in a page's code spans exists.
func TestDocumentPaths(t *testing.T) {
	r := checkout(t)
	var topLevel []string
	for _, name := range r.files {
		if dir, _, ok := strings.Cut(name, "/"); ok && !slices.Contains(topLevel, dir) {
			topLevel = append(topLevel, dir)
		}
	}
	for _, name := range r.files {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, pattern := range namedPaths(mustRead(t, r, name), topLevel) {
			if found, err := fs.Glob(os.DirFS(r.root), pattern); err != nil || len(found) == 0 {
				t.Errorf("%s: the path %s does not exist", name, pattern)
			}
		}
	}
}
