// Package testtier lets a test declare in its first statement when it runs. The variable CONCLAVE_TEST_TIER
// selects a tier, and without it all tests run. See docs/contributing/testing.md.
package testtier

import (
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
)

// timed is the set of the names of the tests that have called Timed.
var timed sync.Map

// Slow skips a test under -short, except with the race detector: `make race` uses -short to
// shrink inputs, but needs the slow concurrent tests most of all. A helper may call it too.
func Slow(t testing.TB) {
	t.Helper()
	info, ok := debug.ReadBuildInfo()
	race := ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	if testing.Short() && !race {
		t.Skip("slow: runs without -short")
	}
	test, _, _ := strings.Cut(t.Name(), "/")
	if _, declared := timed.Load(test); !declared {
		runIn(t, "regular", "full")
	}
}

// Timed declares a slow test with a wall-clock bound. CI runs nothing beside it.
func Timed(t testing.TB) {
	t.Helper()
	runIn(t, "timed")
	timed.Store(t.Name(), nil)
	Slow(t)
}

// Full declares a slow test that `make ci` leaves to `make ci-full`.
func Full(t testing.TB) {
	t.Helper()
	runIn(t, "full")
	Slow(t)
}

// runIn skips a test if another tier is selected.
func runIn(t testing.TB, tiers ...string) {
	t.Helper()
	if selected := os.Getenv("CONCLAVE_TEST_TIER"); selected != "" && !slices.Contains(tiers, selected) {
		t.Skipf("runs in the tiers %v", tiers)
	}
}
