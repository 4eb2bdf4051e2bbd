// Package script runs a sequence of calls whose results the manual determines. A script ends at its first
// unexpected result, so that it reads as the sequence, without a branch after each call.
//
// The functions that end a script may be called only on the goroutine of [Run].
package script

import (
	"errors"
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"
)

// Manual takes the place of a guarantee's ID for documented behavior that has none.
const Manual = "the manual"

// CheckDeclared returns an error unless a complete script has checked exactly the guarantees that it declares.
func CheckDeclared(declared, checked []string) error {
	distinct := func(ids []string) []string {
		return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), func(id string) bool { return id == Manual })
	}
	if !slices.Equal(distinct(declared), distinct(checked)) {
		return fmt.Errorf("the script declares %v, but has checked %v", distinct(declared), distinct(checked))
	}
	return nil
}

// Failure is why a script has ended early.
type Failure struct {
	// Guarantee is the ID of what was being checked, or "" if a preparatory call failed.
	Guarantee string
	// Where is the position in the script.
	Where string
	// Err describes the result. It wraps the error of a call, if there was one.
	Err error
}

// Error implements error.
func (f *Failure) Error() string {
	if f.Guarantee == "" {
		return fmt.Sprintf("%v (%s)", f.Err, f.Where)
	}
	return fmt.Sprintf("%s: %v (%s)", f.Guarantee, f.Err, f.Where)
}

// Unwrap returns Err.
func (f *Failure) Unwrap() error { return f.Err }

// Run runs a script. Its error is a *Failure.
func Run(steps func()) (err error) {
	defer func() {
		switch ended := recover().(type) {
		case nil:
		case *Failure:
			err = ended
		default:
			panic(ended)
		}
	}()
	steps()
	return nil
}

// Checks has the checks of a script, for embedding.
type Checks struct {
	// Passed, if set, is called after each check that has passed.
	Passed func(guarantee string)
}

// OK ends the script if a preparatory call has failed.
func (Checks) OK(err error) {
	if err != nil {
		panic(&Failure{Where: where(), Err: err})
	}
}

// Require checks a condition. The message describes its violation.
func (c Checks) Require(guarantee string, holds bool, format string, args ...any) {
	if !holds {
		panic(&Failure{Guarantee: guarantee, Where: where(), Err: fmt.Errorf(format, args...)})
	}
	if c.Passed != nil {
		c.Passed(guarantee)
	}
}

// Equal checks that two values print alike, so a number may have any type.
func (c Checks) Equal(guarantee, what string, got, want any) {
	g, w := fmt.Sprint(got), fmt.Sprint(want)
	c.Require(guarantee, g == w, "%s: got %.400s, want %.400s", what, g, w)
}

// Accepted checks that a call has succeeded.
func (c Checks) Accepted(guarantee, what string, err error) {
	c.Require(guarantee, err == nil, "%s failed: %w", what, err)
}

// Rejected checks that a call has failed with a certain error.
func (c Checks) Rejected(guarantee, what string, err, want error) {
	if err == nil {
		err = errors.New("success")
	}
	c.Require(guarantee, errors.Is(err, want), "%s: want the error %q, got: %w", what, want, err)
}

// where returns the innermost positions outside of this package.
func where() string {
	const shown = 3
	var positions []string
	for skip := 2; len(positions) < shown; skip++ {
		_, file, line, ok := runtime.Caller(skip)
		if own := path.Base(file) == "script.go"; !ok || own && len(positions) > 0 {
			break
		} else if !own {
			positions = append(positions, fmt.Sprintf("%s:%d", path.Base(file), line))
		}
	}
	return strings.Join(positions, ", ")
}
