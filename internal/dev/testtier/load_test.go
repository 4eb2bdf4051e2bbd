package testtier

import (
	"testing"
	"testing/fstest"
)

func TestIsOverloaded(t *testing.T) {
	for text, want := range map[string]bool{
		"7.99 13.24 12.87 14/372 1765\n": false,
		"8.00 0.10 0.10 1/372 1765\n":    true,
		"":                               false,
	} {
		if got := isOverloaded(fstest.MapFS{"loadavg": {Data: []byte(text)}}, 2); got != want {
			t.Errorf("%q on two cores: got %v, want %v", text, got, want)
		}
	}
	if isOverloaded(fstest.MapFS{}, 2) {
		t.Error("a machine without /proc is overloaded")
	}
}
