package translate

import (
	"strings"
	"unicode"
)

// The limits of what a worker reports about a job. Such a text often comes from an error that the worker
// does not control, and a rejection would cost the job an attempt. So it is adjusted instead.
const (
	maxJobTextBytes  = 1024
	maxJobStackBytes = 8 << 10
)

// JobText returns a progress note or a reason as it is stored.
func JobText(text string) string { return clip(text, maxJobTextBytes) }

// JobStack returns a stack trace as it is stored.
func JobStack(stack string) string { return clip(stack, maxJobStackBytes) }

// clip replaces control characters other than newline and tab with spaces, and truncates the text
// at the end of a character.
func clip(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return ' '
		}
		return r
	}, text[:min(len(text), 2*limit+4)]) // a replacement at most halves the length
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}
