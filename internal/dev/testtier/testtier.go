// Package testtier lets a test declare that it runs apart from the rest of its package. Timed and
// Full must be its first statement, where .ci/tier finds them. See docs/contributing/testing.md.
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
		t.Skip("slow: runs without -short")
	}
}

// Timed declares a slow test with a wall-clock bound. CI runs nothing beside it.
func Timed(t testing.TB) {
	t.Helper()
	Slow(t)
}

// Full declares a slow test that `make ci` leaves to `make ci-full`.
func Full(t testing.TB) {
	t.Helper()
	Slow(t)
}
