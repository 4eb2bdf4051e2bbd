package match

import (
	"testing"
)

func TestPattern(t *testing.T) {
	for message, want := range map[string]string{
		"order 1734 not found":                                 "order * not found",
		"can't open 'a.png', and won't retry":                  "can't open *, and won't retry",
		`no user "ada" at ada@example.com.`:                    "no user * at *.",
		"upload 0f8fad5b-d9cb-469f-a165-70867728950e is empty": "upload * is empty",
		"timed out": "timed out",
	} {
		if got := Pattern(message); got != want {
			t.Errorf("Pattern(%q) = %q, want %q", message, got, want)
		}
	}
}
