// Package match has what searches share: how text is compared, and how a preview is cut.
package match

import (
	"bytes"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Text is text to search for, ignoring case. Empty text is in everything.
type Text struct{ lower []byte }

// New returns the text to search for.
func New(text string) Text { return Text{[]byte(strings.ToLower(text))} }

// Empty reports whether everything matches.
func (t Text) Empty() bool { return len(t.lower) == 0 }

// In reports whether data contains the text.
func (t Text) In(data []byte) bool { return t.Empty() || bytes.Contains(bytes.ToLower(data), t.lower) }

// InAny reports whether one of some strings contains the text.
func (t Text) InAny(texts ...string) bool {
	for _, text := range texts {
		if t.In([]byte(text)) {
			return true
		}
	}
	return false
}

// Preview returns a copy of at most limit bytes of data. It does not split a UTF-8 sequence.
func Preview(data []byte, limit int) []byte {
	if len(data) <= limit {
		return bytes.Clone(data)
	}
	end := limit
	for end > max(0, limit-utf8.UTFMax+1) && !utf8.RuneStart(data[end]) {
		end--
	}
	return bytes.Clone(data[:end])
}

// variable matches quoted text, email addresses, and words that contain a digit.
var variable = regexp.MustCompile(`"[^"]*"|\B'[^']*'|[\w.+-]+@[\w.-]*\w|[\w-]*\d[\w-]*`)

// Pattern replaces the parts of an error message that usually differ between its occurrences by "*".
func Pattern(message string) string { return variable.ReplaceAllLiteralString(message, "*") }
