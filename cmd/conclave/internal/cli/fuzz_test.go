package cli

import (
	"testing"
)

// Any duration, number or message of the service is parsed or rejected without a panic.
func FuzzArguments(f *testing.F) {
	for _, given := range []string{"10s", "-1h", "9223372036854775807ns", "1e9s", "", "17", "-1", "0x10", "99999999999999999999",
		"success[0].put.key is missing", `compares[999999999999999999999].span.key "span.key" is too long`, "key \xff"} {
		f.Add(given)
	}
	f.Fuzz(func(t *testing.T, given string) {
		if d, err := ParseDuration("--wait", given); err == nil {
			if again, err := ParseDuration("--wait", d.String()); err != nil || again != d {
				t.Fatalf("%q is %v, and then %v", given, d, again)
			}
		}
		if n, err := ParseNumber("TOKEN", given); err == nil && n < 1 {
			t.Fatalf("%q is %d", given, n)
		}
		if said := translate(given); len(said) > 64*len(given)+1024 {
			t.Fatalf("%q is said in %d bytes", given, len(said))
		}
	})
}
