package callstack

import "testing"

func outer(f func() bool) bool { return f() }

func TestHas(t *testing.T) {
	inOuter := func() bool { return Has("/callstack.outer") }
	if !outer(inOuter) {
		t.Error("a caller is not found")
	}
	if inOuter() {
		t.Error("a function that has returned is found")
	}
}
