package output

import (
	"testing"
	"time"
)

// Names in suggested commands are safe to paste into a shell.
func TestShellWord(t *testing.T) {
	for name, want := range map[string]string{
		"invoice/42": "invoice/42", "a b": "'a b'", "a; rm x": "'a; rm x'", "it's": `'it'\''s'`, "-x": "'-x'", "": "''", "a\nb": "NAME", "ü": "'ü'",
	} {
		if got := ShellQuote(name); got != want {
			t.Errorf("%q becomes %s, want %s", name, got, want)
		}
	}
}

func TestShortDurations(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0:                         "0s",
		1500 * time.Millisecond:   "1.5s",
		1234567 * time.Nanosecond: "1ms",
		90 * time.Second:          "1m30s",
		10 * time.Minute:          "10m",
		24 * time.Hour:            "24h",
		-2 * time.Second:          "-2s",
		12345 * time.Millisecond:  "12s",
	} {
		if got := FormatDuration(d); got != want {
			t.Errorf("short(%v) = %q; want %q", d, got, want)
		}
	}
}
