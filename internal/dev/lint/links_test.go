package lint

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	fence   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	heading = regexp.MustCompile(`(?m)^#{1,6} +(.*?)(?: +#+)? *$`)
	// notInAnchor matches the characters that GitHub removes from a heading.
	notInAnchor = regexp.MustCompile(`[^\pL\pM\pN_ -]`)
)

// anchors returns the IDs that GitHub gives the headings of a Markdown page.
func anchors(page string) []string {
	var ids []string
	for _, m := range heading.FindAllStringSubmatch(fence.ReplaceAllString(page, ""), -1) {
		text := strings.ToLower(link.ReplaceAllString(m[1], ""))
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(text, ""), " ", "-")
		id := base
		for n := 1; slices.Contains(ids, id); n++ {
			id = fmt.Sprint(base, "-", n)
		}
		ids = append(ids, id)
	}
	return ids
}

func TestAnchors(t *testing.T) {
	got := anchors("# etcd's v2 API\n## `--wal-dir`: a_b & [C](d.md) ##\n  ```sh\n# comment\n  ```\n## Größe\n## Größe\n#text\n")
	if want := []string{"etcds-v2-api", "--wal-dir-a_b--c", "größe", "größe-1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestDocumentLinks checks that each relative link names an existing file and heading.
func TestDocumentLinks(t *testing.T) {
	r := checkout(t)
	for _, name := range r.files {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, m := range link.FindAllStringSubmatch(fence.ReplaceAllString(mustRead(t, r, name), ""), -1) {
			file, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(file, ":") {
				continue // another site
			}
			target := name
			if file != "" {
				target = path.Join(path.Dir(name), file)
			}
			switch {
			case !r.has(target):
				t.Errorf("%s: the link to %s names no file", name, m[1])
			case anchor != "" && path.Ext(target) == ".md" && !slices.Contains(anchors(mustRead(t, r, target)), anchor):
				t.Errorf("%s: the link to %s names no heading", name, m[1])
			}
		}
	}
}
