package rootreset

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"
)

// leave writes a request to a file, as a command that is then killed.
func leave(t *testing.T, path, password string, expires time.Time) []byte {
	t.Helper()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err == nil {
		err = publish(path, encode(hash, expires))
	}
	if err != nil {
		t.Fatal(err)
	}
	return hash
}

func TestRequestExpires(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	want := leave(t, filepath.Join(dir, fileName), "a", now.Add(lifetime))
	if hash, err := Pending(dir, now); !bytes.Equal(hash, want) || err != nil {
		t.Errorf("at once: %q, %v", hash, err)
	}
	if hash, err := Pending(dir, now.Add(2*lifetime)); hash != nil || err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("later: %q, %v", hash, err)
	}
}

func TestConfirmKeepsALaterRequest(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	first := leave(t, filepath.Join(dir, fileName), "a", now.Add(lifetime))
	second := leave(t, filepath.Join(dir, fileName), "b", now.Add(lifetime))
	for _, step := range []struct{ confirmed, left []byte }{{first, second}, {second, nil}, {second, nil}} {
		if err := Confirm(dir, step.confirmed); err != nil {
			t.Fatal(err)
		}
		if hash, err := Pending(dir, now); !bytes.Equal(hash, step.left) || err != nil {
			t.Errorf("after confirming %q: %q, %v", step.confirmed, hash, err)
		}
	}
}

func TestLinkIsNoRequest(t *testing.T) {
	dir, target, now := t.TempDir(), filepath.Join(t.TempDir(), "elsewhere"), time.Now()
	leave(t, target, "a", now.Add(lifetime))
	if err := os.Symlink(target, filepath.Join(dir, fileName)); err != nil {
		t.Skip(err)
	}
	if hash, err := Pending(dir, now); hash != nil || err == nil {
		t.Errorf("%q, %v", hash, err)
	}
}
