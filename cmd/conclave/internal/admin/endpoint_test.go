package admin

import (
	"testing"
)

func TestSizes(t *testing.T) {
	for bytes, want := range map[int64]string{0: "0 B", 999: "999 B", 1000: "1 kB", 13984: "14 kB", 2_500_000: "2.5 MB", 1 << 40: "1.1 TB"} {
		if got := size(bytes); got != want {
			t.Errorf("size(%d) = %q; want %q", bytes, got, want)
		}
	}
}
