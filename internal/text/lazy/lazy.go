// Package lazy compiles regular expressions on first use, so that a command of the CLI does not pay for those of all others.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that compiles an expression once, and panics if it is invalid.
func Regexp(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
