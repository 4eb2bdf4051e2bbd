package snapshot

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestPruneTouchesOnlyItsSeries(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "backups [a]")
	const ours, other = series("conclave-all-1h-0123456789ab-"), series("conclave-all-1h-ba9876543210-")
	at := func(hour int) time.Time { return time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC) }
	latest := ours.newName(at(2)) // the clock was set back
	if ours.newName(at(2)) == latest {
		t.Error("two writers get the same name")
	}
	old := []string{ours.newName(at(3)), ours.newName(at(4))}
	want := []string{
		latest, ours.newName(at(5)), other.newName(at(0)), "conclave-20250101T000000Z.snapshot",
		old[0] + ".gpg", old[0] + ".part-1", string(ours) + "keep.snapshot",
	}
	folder := ours.newName(at(0))
	if err := os.MkdirAll(filepath.Join(dir, folder), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Concat(old, want) {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := ours.prune(dir, latest, 2); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(append(want, folder))), got); diff != "" {
		t.Error(diff)
	}
}

func TestOnlyAbandonedPartialFilesAreRemoved(t *testing.T) {
	const ours, other = series("conclave-all-0123456789ab-"), series("conclave-all-ba9876543210-")
	dir, now := t.TempDir(), time.Now()
	name, old := ours.newName(now), now.Add(-abandonedAfter-time.Minute)
	files := []struct {
		name    string
		written time.Time
		removed bool
	}{
		{name + ".part-1", old, true},
		{name + ".age.part-2", old, true},
		{name + ".part-1.db", old, true},
		{name + ".part-3", now.Add(-time.Hour), false},
		{name, old, false},
		{name + ".part-1.saved", old, false},
		{name + ".gpg.part-1", old, false},
		{other.newName(now) + ".part-1", old, false},
	}
	for _, f := range files {
		path := filepath.Join(dir, f.name)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, f.written, f.written)); err != nil {
			t.Fatal(err)
		}
	}
	if err := ours.removeAbandoned(dir, now); err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if _, err := os.Stat(filepath.Join(dir, f.name)); errors.Is(err, os.ErrNotExist) != f.removed {
			t.Errorf("%s: %v; want removed = %t", f.name, err, f.removed)
		}
	}
}
