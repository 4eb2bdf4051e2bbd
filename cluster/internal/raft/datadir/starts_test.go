package datadir

import (
	"os"
	"testing"
)

// A damaged history of starts is refused.
//
// Promise S4.
func TestDamagedStarts(t *testing.T) {
	dir := Dir(t.TempDir())
	if _, err := dir.BeginStart(); err != nil {
		t.Fatal(err)
	}
	path := dir.File(startsFile)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for at := range whole {
		damaged := append([]byte(nil), whole...)
		damaged[at] ^= 0x01
		if err = os.WriteFile(path, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err = dir.BeginStart(); err == nil {
			t.Errorf("a flipped bit in byte %d (%q) is not found", at, whole[at])
		}
	}
}
