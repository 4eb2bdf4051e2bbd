package config

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

// A configuration file means the same however an editor or a shell saved it.
func TestSavedConfigFiles(t *testing.T) {
	const text = "data-dir: Köln\nsnapshot-count: 70\n"
	wide := func(order binary.AppendByteOrder) (out string) {
		var raw []byte
		for _, unit := range utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))) {
			raw = order.AppendUint16(raw, unit)
		}
		return string(raw)
	}
	for name, content := range map[string]string{
		"plain":              text,
		"byte order mark":    "\ufeff" + text,
		"UTF-16":             wide(binary.LittleEndian),
		"UTF-16, big-endian": wide(binary.BigEndian),
		"Windows line ends":  strings.ReplaceAll(text, "\n", "\r\n"),
		"old line ends":      strings.ReplaceAll(text, "\n", "\r"),
		"no last line end":   strings.TrimSuffix(text, "\n"),
	} {
		s, err := load(t, nil, "--config-file", savedFile(t, content))
		if err != nil || s.DataDir != "Köln" || s.SnapshotCount != 70 {
			t.Errorf("%s: directory %q, snapshot count %d, %v", name, s.DataDir, s.SnapshotCount, err)
		}
	}
	_, err := load(t, nil, "--config-file", savedFile(t, wide(binary.LittleEndian)[2:]))
	if err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
		t.Errorf("UTF-16 without a mark: %v", err)
	}
	_, err = load(t, nil, "--config-file", savedFile(t, strings.ReplaceAll(text, "count: ", "count:\u00a0")))
	if err == nil || !strings.Contains(err.Error(), "line 2 has a non-breaking space") {
		t.Errorf("a non-breaking space: %v", err)
	}
}

func savedFile(t *testing.T, content string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "conclave.yaml")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
