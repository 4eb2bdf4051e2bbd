package workload

import (
	"testing"
	"time"
)

func TestWorkloadsAreWhole(t *testing.T) {
	seen := make(map[string]bool)
	for _, w := range All() {
		if seen[w.Name] || w.Name == "" || w.Title == "" || w.Nodes < 1 || w.Run == nil || len(w.Figures) == 0 {
			t.Errorf("%q is not whole, or there twice", w.Name)
		}
		seen[w.Name] = true
	}
}

func TestInputIsTheSameForBothSystems(t *testing.T) {
	one, two, other := newInput(7), newInput(7), newInput(8)
	if one.key(keySpace) != two.key(keySpace) || one.value() != two.value() {
		t.Error("the same caller sends different things")
	}
	if value := other.value(); len(value) != valueSize || value == one.value() {
		t.Error("values do not differ, or have a wrong size")
	}
	if k := other.key(keySpace); len(k) != 8 {
		t.Errorf("key %q does not have 8 bytes", k)
	}
}

func TestValuesCarryTheirTime(t *testing.T) {
	value := stamped(1234*time.Microsecond, newInput(0))
	if at, ok := stampOf(value); len(value) != valueSize || at != 1234*time.Microsecond || !ok {
		t.Errorf("read %s, %t from %q", at, ok, value)
	}
	if _, ok := stampOf(lastValue); ok {
		t.Error("the last value has a time")
	}
}
