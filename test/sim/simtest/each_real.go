//go:build !linux || !amd64 || race

package simtest

import (
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// Each runs the tests in real time, because this build has no simulator.
func Each(m *testing.M, main func()) {
	testtier.EachTimed(m)
	main()
}

// Real has no effect without the simulator.
func Real(*testing.T) {}
