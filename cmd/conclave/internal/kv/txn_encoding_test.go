package kv

import (
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// inUTF16 encodes a text as Windows does.
func inUTF16(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// A transaction is the same however it was saved.
func TestParseTxnAsSaved(t *testing.T) {
	const text = "value(\"größe\") = \"a  \nb\"\n\nput a 'one\n\ntwo'\nput \"b\" \"\\\"1\\\"\n2\" --prev-kv\n\nget a\n"
	want := txnText{
		conditions: []condition{{line: 1, target: "value", args: []string{"größe"}, sign: "=", value: "a  \nb"}},
		success: []operation{
			{line: 4, words: []string{"put", "a", "one\n\ntwo"}},
			{line: 7, words: []string{"put", "b", "\"1\"\n2", "--prev-kv"}},
		},
		failure: []operation{{line: 10, words: []string{"get", "a"}}},
	}
	for name, saved := range map[string]string{
		"as it is":            text,
		"byte order mark":     "\ufeff" + text,
		"UTF-16":              inUTF16("\ufeff"+text, binary.LittleEndian),
		"UTF-16, big-endian":  inUTF16("\ufeff"+text, binary.BigEndian),
		"Windows":             strings.ReplaceAll(text, "\n", "\r\n"),
		"no end":              strings.TrimSpace(text),
		"non-breaking spaces": strings.NewReplacer(" = ", "\u00a0=\u00a0", "put ", "put\u00a0", " --", "\u202f--", "get ", "get\u2007").Replace(text),
	} {
		t.Run(name, func(t *testing.T) {
			got, err := parseTxn(fileutil.Text(strings.NewReader(saved)), func(string) {})
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got, cmp.AllowUnexported(txnText{}, condition{}, operation{})); diff != "" {
				t.Errorf("parsed (-want +got):\n%s", diff)
			}
		})
	}
	if _, err := parseTxn(strings.NewReader(inUTF16(text, binary.LittleEndian)), func(string) {}); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
		t.Errorf("UTF-16 without a mark: %v", err)
	}
}

// Whoever types a transaction is prompted after each line, and needs no end of file.
func TestParseTxnAsTyped(t *testing.T) {
	in, typed := io.Pipe()
	prompts := make(chan string)
	result := make(chan error, 1)
	go func() {
		_, err := parseTxn(in, func(section string) { prompts <- section })
		result <- err
	}()
	for _, lines := range []string{"\n", "put a b\n\n", "\n"} {
		<-prompts
		if _, err := io.WriteString(typed, lines); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-result; err != nil {
		t.Error(err)
	}
}

// A quoted text that is not UTF-8 stays as it is.
func TestQuotedBytes(t *testing.T) {
	words, err := splitWords("put a \"\xff\\xfe\\u00fc\"")
	if err != nil || words[2] != "\xff\xfeü" {
		t.Errorf("%q, %v", words, err)
	}
}
