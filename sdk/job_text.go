package conclave

import (
	"strings"
	"time"
	"unicode"
)

// The service's limits for what a worker reports about a job. A rejected nack would leave the claim
// to expire and cost the job an attempt, so the SDK fits reasons, notes and delays to them.
const (
	maxReason   = 1024
	maxStack    = 8 << 10
	maxJobDelay = 366 * 24 * time.Hour
)

// clip fits a text to the service's rules for reasons and notes. Invalid UTF-8 becomes U+FFFD,
// and control characters other than newline and tab become spaces.
func clip(text string) string { return clipTo(text, maxReason) }

func clipTo(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return ' '
		}
		return r
	}, text[:min(len(text), 2*limit)])
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}
