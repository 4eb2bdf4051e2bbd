package grant

import "github.com/conclavehq/conclave/sdk/internal/fault"

// errs creates the errors of the tests, which cannot import package conclave.
var errs fault.Builder = func(e fault.Info) error { return &testError{e} }

type testError struct{ fault.Info }

func (e *testError) Error() string { return e.Message }
func (e *testError) Unwrap() error { return e.Cause }

func (e *testError) Is(target error) bool {
	s, ok := target.(*fault.Sentinel)
	return ok && e.Has(s.Reasons...)
}

func (e *testError) As(target any) bool {
	read, ok := target.(*fault.Reading)
	if ok {
		read.Info = e.Info
	}
	return ok
}
