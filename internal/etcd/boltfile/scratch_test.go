package boltfile

import (
	"errors"
	"io/fs"
	"os"
	"testing"
)

// A missing directory fails the writes as a full disk does.
func TestALoadEndsIfItCannotWrite(t *testing.T) {
	s, err := newScratch(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(s.dir); err != nil {
		t.Fatal(err)
	}
	load, value := s.load(t.Context()), make([]byte, 1<<20)
	for i := 0; i < 100 && err == nil; i++ {
		err = load.set([]byte{byte(i)}, value)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the load ended with %v", err)
	}
	if err := s.close(); err != nil {
		t.Error(err)
	}
}
