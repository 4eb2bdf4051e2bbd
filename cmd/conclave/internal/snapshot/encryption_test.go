package snapshot

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"filippo.io/age"
)

func TestIdentityFilesAsEditorsSaveThem(t *testing.T) {
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	read := func(text string) ([]age.Identity, error) {
		path := filepath.Join(t.TempDir(), "identity.txt")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return readIdentities([]string{path})
	}
	text := "# a comment\n" + key.String() + "\n"
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + windows)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for name, saved := range map[string]string{
		"CRLF":            windows,
		"byte order mark": "\ufeff" + text,
		"UTF-16":          string(wide),
		"spaces":          strings.ReplaceAll(text, "\n", " \t\n  "),
	} {
		if got, err := read(saved); err != nil || len(got) != 1 || fmt.Sprint(got[0]) != key.String() {
			t.Errorf("%s: %d keys, %v", name, len(got), err)
		}
	}
	if _, err := read(text[:len(text)-2]); err == nil || !strings.Contains(err.Error(), "line 2") || strings.Contains(err.Error(), "SECRET") {
		t.Errorf("a truncated key: %v", err)
	}
}
