package manual

import (
	"testing"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// exceptions lists the examples and names of the last release's manual that no longer work. Each value quotes
// its step under "Upgrading" in the changelog. A key is what the failing test reports:
//
//	docs/tutorial.md:40                       a block, by the first line of its text
//	examples/filelock                         an example program in Go
//	clients/python/examples/worker            one in Python or TypeScript
//	sdk.Client.Put                            a Go name
//	InstantType                               a type alias in TypeScript
//	conclave lock has no flag --slots         a command or flag
var exceptions = map[string]string{
	"InstantType":      "Add the operation `conclave.service.lost` to an observer that lists them all.",
	"sdk.Client.Mutex": "`Client.Mutex` now takes options, so update an interface that lists it.",
}

// IsException reports whether an example of the last release's manual is listed as no longer working.
func IsException(example string) bool { return exceptions[example] != "" }

// Version is the manual of one version.
type Version struct {
	// Root is the root of its checkout.
	Root     string
	released bool
}

// Excepts is [IsException] for the last release, and false for the current version.
func (v Version) Excepts(example string) bool { return v.released && IsException(example) }

// EachVersion runs a subtest for the current manual, and one for that of the last release, whose examples
// must work with the current nodes and clients too (promise U1).
func EachVersion(t *testing.T, test func(*testing.T, Version)) {
	t.Run("current", func(t *testing.T) { test(t, Version{Root: Root(t)}) })
	t.Run("released", func(t *testing.T) { test(t, Version{Root: launch.Source(t, launch.LastRelease()), released: true}) })
}
