//go:build linux

package rig

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOrphanedStateIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		files []string
		ok    bool
	}{
		"exact":            {[]string{"1-1", "1-1.mark", "2-7", "2-7.mark"}, true},
		"another shard":    {[]string{"1-1", "1-1.mark", "2-7", "2-7.mark", "4-1"}, false},
		"a former replica": {[]string{"1-1", "1-1.mark", "2-1", "2-7", "2-7.mark"}, false},
		"missing":          {[]string{"1-1", "1-1.mark"}, false},
	} {
		dir := t.TempDir()
		for _, file := range c.files {
			if err := os.WriteFile(filepath.Join(dir, file), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := checkStates(dir, []uint64{2, 1}); (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}
