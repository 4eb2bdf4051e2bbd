package jobs

import (
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/types/known/durationpb"
)

// The service's limits for what a worker reports about a job. A rejected nack would leave the claim
// to expire and cost the job an attempt, so the SDK fits reasons, notes and delays to them.
const (
	maxReason = 1024
	maxStack  = 8 << 10
)

// Clip fits a text to the service's rules for reasons and notes. Invalid UTF-8 becomes U+FFFD,
// and control characters other than newline and tab become spaces.
func Clip(text string) string { return clipTo(text, maxReason) }

// ClipStack is Clip for a stack trace.
func ClipStack(stack string) string { return clipTo(stack, maxStack) }

func clipTo(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return ' '
		}
		return r
	}, text[:min(len(text), 2*limit)])
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

// RetryDelay fits the delay of a nack to the service's limits.
func RetryDelay(d time.Duration) *durationpb.Duration { return durationpb.New(min(max(d, 0), year)) }
