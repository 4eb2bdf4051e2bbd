package units

import "testing"

func TestNormalize(t *testing.T) {
	for _, c := range []struct{ name, kind, text, want string }{
		{"ttl", "duration", "7d", "168h0m0s"},
		{"ttl", "duration", "1w1d12h", "204h0m0s"},
		{"ttl", "duration", "-5s", "-5s"},
		{"ttl", "duration", "1d-5s", "1d-5s"},
		{"ttl", "duration", "999999d", "999999d"},
		{"ttl", "duration", "", ""},
		{"ttl", "duration", "5", "5"},
		{"console", "bool", "On", "true"},
		{"console", "bool", "no", "false"},
		{"console", "bool", "maybe", "maybe"},
		{"zone", "string", "no", "no"},
		{"zone", "string", "7d", "7d"},
		{"quota-bytes", "int64", "8Gi", "8589934592"},
		{"quota-bytes", "int64", "2 KiB", "2048"},
		{"quota-bytes", "int64", "8GB", "8GB"},
		{"quota-bytes", "int64", "9999999Ti", "9999999Ti"},
		{"count", "int", "8Gi", "8Gi"},
	} {
		if got := Normalize(c.name, c.kind, c.text); got != c.want {
			t.Errorf("%s %q: %q, want %q", c.kind, c.text, got, c.want)
		}
	}
}
