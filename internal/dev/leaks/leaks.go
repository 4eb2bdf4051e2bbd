// Package leaks checks that the tests of a package leave no goroutine behind.
package leaks

import (
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"
)

// Mark begins the report of a leak, as it does in the error of goleak.Find.
const Mark = "found unexpected goroutines"

// Run runs the tests, and returns the exit code for TestMain. Unlike goleak.VerifyTestMain, it also looks for leaks after
// a failure, because the command gotest may repeat only the failed test.
func Run(m *testing.M, opts ...goleak.Option) int {
	code := m.Run()
	if err := goleak.Find(opts...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}
