package fileutil

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// watch returns the directories that are synced from now on.
func watch(t *testing.T) *[]string {
	t.Helper()
	var synced []string
	syncDir = func(dir string) error {
		synced = append(synced, dir)
		return SyncDir(dir)
	}
	t.Cleanup(func() { syncDir = SyncDir })
	return &synced
}

// The directory that gets an entry is synced, for each new entry and no other.
func TestMkdirAll(t *testing.T) {
	dir := t.TempDir()
	synced := watch(t)
	deep := filepath.Join(dir, "a", "b")
	for range 2 {
		if err := MkdirAll(deep); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{dir, filepath.Join(dir, "a")}; !slices.Equal(*synced, want) {
		t.Errorf("synced %q, want %q", *synced, want)
	}
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := MkdirAll(file); err == nil {
		t.Error("a file is taken for a directory")
	}
}

// A failed write leaves the old content, and no other file.
func TestWriteFile(t *testing.T) {
	dir := t.TempDir()
	synced := watch(t)
	path := filepath.Join(dir, "f")
	for _, content := range []string{"old", "new"} {
		if err := WriteFile(path, []byte(content)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); string(got) != content {
			t.Errorf("%q, %v", got, err)
		}
	}
	if len(*synced) != 2 {
		t.Errorf("synced %q", *synced)
	}
	if err := WriteFile(filepath.Join(dir, "missing", "f"), nil); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); len(left) != 1 {
		t.Errorf("%v, %v", left, err)
	}
}

func TestRemoveAll(t *testing.T) {
	dir := t.TempDir()
	if err := MkdirAll(filepath.Join(dir, "a", "b")); err != nil {
		t.Fatal(err)
	}
	synced := watch(t)
	err := RemoveAll(filepath.Join(dir, "a"))
	if left, _ := os.ReadDir(dir); err != nil || len(left) > 0 || !slices.Equal(*synced, []string{dir}) {
		t.Errorf("left %v and synced %q: %v", left, *synced, err)
	}
}
