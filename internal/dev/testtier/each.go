package testtier

import (
	"reflect"
	"testing"
	"unsafe"
)

// WrapEach makes m call wrapper in place of each top-level test. Package testing has no API for that.
func WrapEach(m *testing.M, wrapper func(t *testing.T, test func(*testing.T))) {
	field := reflect.ValueOf(m).Elem().FieldByName("tests")
	tests := reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem().Interface().([]testing.InternalTest)
	for i, test := range tests {
		tests[i].F = func(t *testing.T) { wrapper(t, test.F) }
	}
}

// EachTimed declares all tests of a package Timed. TestMain calls it.
func EachTimed(m *testing.M) {
	WrapEach(m, func(t *testing.T, test func(*testing.T)) {
		Timed(t)
		test(t)
	})
}
