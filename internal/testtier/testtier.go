// Package testtier keeps slow tests out of `make test`. See docs/contributing/testing.md.
package testtier

import (
	"runtime/debug"
	"slices"
	"testing"
)

// Slow skips a test under -short, except with the race detector: `make race` uses -short to
// shrink inputs, but needs the slow concurrent tests most of all.
func Slow(t testing.TB) {
	t.Helper()
	info, ok := debug.ReadBuildInfo()
	race := ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	if testing.Short() && !race {
		t.Skip("slow: runs in make test-integration")
	}
}
