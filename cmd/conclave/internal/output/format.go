package output

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Text is user data in JSON output: a string if it is valid UTF-8, otherwise {"base64": …}.
type Text string

// MarshalJSON chooses the form.
func (t Text) MarshalJSON() ([]byte, error) {
	if utf8.ValidString(string(t)) {
		var out strings.Builder
		encoder := json.NewEncoder(&out)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(string(t)); err != nil {
			return nil, err
		}
		return []byte(strings.TrimSuffix(out.String(), "\n")), nil
	}
	return json.Marshal(map[string]string{"base64": base64.StdEncoding.EncodeToString([]byte(t))})
}

// Duration is a duration in JSON output, such as "9.5s".
type Duration time.Duration

// MarshalText uses the syntax of duration flags.
func (s Duration) MarshalText() ([]byte, error) { return []byte(FormatDuration(time.Duration(s))), nil }

// FormatDuration rounds a duration to milliseconds below ten seconds and to seconds above.
func FormatDuration(d time.Duration) string {
	if d.Abs() < 10*time.Second {
		return d.Round(time.Millisecond).String()
	}
	switch d = d.Round(time.Second); {
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}

// FormatTime formats a time in the local time zone, with the zone's name. The zero time is empty.
func FormatTime(t time.Time) string { return FormatTimeIn(t, time.Local) }

// FormatTimeIn is FormatTime for the given zone.
func FormatTimeIn(t time.Time, zone *time.Location) string {
	if t.IsZero() {
		return ""
	}
	return t.In(zone).Format("2006-01-02 15:04:05 MST")
}

// Sorted yields the entries of a map in key order.
func Sorted(pairs map[string]string) func(yield func(name, value string) bool) {
	return func(yield func(name, value string) bool) {
		for _, name := range slices.Sorted(maps.Keys(pairs)) {
			if !yield(name, pairs[name]) {
				return
			}
		}
	}
}

// Count returns a number with a singular or plural noun, such as "1 job" or "2 jobs".
func Count(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// ShellQuote quotes a name for a suggested command line. A name with control characters is replaced
// by the placeholder NAME.
func ShellQuote(name string) string {
	switch {
	case strings.ContainsFunc(name, unicode.IsControl):
		return "NAME"
	case name != "" && !strings.HasPrefix(name, "-") && !strings.ContainsFunc(name, func(r rune) bool { return !strings.ContainsRune(shellSafe, r) }):
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

// shellSafe has the characters that need no quoting in a shell.
const shellSafe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:@%+,"

// FormatSize formats a number of bytes in binary units.
func FormatSize(n int64) string {
	switch {
	case n < 1<<10:
		return fmt.Sprintf("%d B", n)
	case n < 1<<20:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	case n < 1<<30:
		return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
	}
	return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
}

// OneLine joins the lines of a text with spaces.
func OneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' }), " ")
}

// Card is a session's owner metadata in JSON output.
type Card struct {
	Identity string            `json:"identity,omitempty"`
	Host     string            `json:"host,omitempty"`
	PID      int64             `json:"pid,omitempty"`
	Purpose  string            `json:"purpose,omitempty"`
	Since    *time.Time        `json:"since,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
}

// NewCard converts owner metadata for JSON output. It returns nil for nil.
func NewCard(c *conclave.Card) *Card {
	if c == nil {
		return nil
	}
	view := &Card{Identity: c.Identity, Host: c.Host, PID: c.PID, Purpose: c.Purpose, Labels: c.Labels}
	if !c.Since.IsZero() {
		view.Since = &c.Since
	}
	return view
}

// FormatTimeLimit describes when a hold or a term ends.
func FormatTimeLimit(limit, left time.Duration) string {
	return "in " + FormatDuration(left) + " unless extended, by its time limit of " + FormatDuration(limit)
}
