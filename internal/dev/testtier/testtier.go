// Package testtier lets a test declare in its first statement which command is the first to run it:
// `make test` by default, `make ci` with [Slow], and `make ci-full` with [Full]. Plain `go test` runs
// all tests. See docs/contributing/testing.md.
package testtier

import (
	"os"
	"runtime/debug"
	"slices"
	"testing"
)

// Slow skips a test under -short, except with the race detector: `make race` uses -short to
// shrink inputs, but needs the slow concurrent tests most of all. A helper may call it too.
func Slow(t testing.TB) {
	t.Helper()
	info, ok := debug.ReadBuildInfo()
	race := ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	if testing.Short() && !race {
		t.Skip("slow: runs without -short")
	}
}

// Full is Slow for a test that `make ci` skips too.
func Full(t testing.TB) {
	t.Helper()
	if os.Getenv("CONCLAVE_TEST_TIER") == "regular" {
		t.Skip("runs in make ci-full")
	}
	Slow(t)
}
