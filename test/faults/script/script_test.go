package script

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestAScriptEndsAtItsFirstFailure(t *testing.T) {
	var c Checks
	for want, step := range map[string]func(){
		"EOF (script_test.go:":         func() { c.OK(io.EOF) },
		"X1: the count: got 1, want 2": func() { c.Equal("X1", "the count", 1, 2) },
		"X1: a put failed: EOF":        func() { c.Accepted("X1", "a put", io.EOF) },
		"got: success":                 func() { c.Rejected("X1", "a put", nil, io.EOF) },
	} {
		err := Run(func() {
			c.Equal("X1", "the count", int64(1), 1)
			step()
			t.Errorf("the script continued after %q", want)
		})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The caller decides by the wrapped error whether a fault explains a failure.
func TestAFailureWrapsOnlyTheErrorOfTheCall(t *testing.T) {
	err := Run(func() { Checks{}.Rejected("X1", "a put", io.ErrClosedPipe, io.EOF) })
	if !errors.Is(err, io.ErrClosedPipe) || errors.Is(err, io.EOF) {
		t.Errorf("got %v", err)
	}
}
