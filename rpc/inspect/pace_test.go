package inspect

import (
	"slices"
	"testing"
	"time"
)

func TestPace(t *testing.T) {
	p := pace{least: 5, factor: 100}
	var pauses []time.Duration
	for _, took := range []time.Duration{0, 9, 0, 2, 3, 3} {
		pauses = append(pauses, p.after(took))
	}
	if want := []time.Duration{5, 5, 5, 5, 200, 300}; !slices.Equal(pauses, want) {
		t.Errorf("%v, want %v", pauses, want)
	}
}
