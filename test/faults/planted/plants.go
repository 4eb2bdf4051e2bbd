// Package planted has the bugs that the fault harness must find: the test of the test.
// Each is a patch in the folder patches, and the patch says what it does. No product
// file knows of them: [Plant.Overlay] lays a patch over the sources for one build.
//
// A program with such a bug starts and serves as any other; what is wrong shows under
// faults, or among many clients.
//
// No mutant is a recovery that keeps the old revision, because the state machine stops at
// the first key that would change twice at one revision. mutant_18 is a silent bug of that kind.
package planted

import (
	"slices"
	"time"
)

// Plant is a bug that can be planted, and what should find it.
type Plant struct {
	// Name is that of its patch, and Bug says in a few words what is wrong.
	Name, Bug string
	// Fault is the fault of the harness under which it is expected to show, and
	// Workloads and Checker where: for people. The table of finds looks for the names
	// of workloads in it, "all" and "harness" (replicas' hashes) among them.
	Fault, Workloads, Checker string
	// Delay is the one-way delay between nodes that the bug needs to show.
	Delay time.Duration
	// Moves says that it needs a run with placement and moves.
	Moves bool
	// Permissions says that it needs authentication.
	Permissions bool
	// Package and Test name a test that fails because of the bug.
	Package, Test string
	// Control says that it is not one of the bugs that count, but shows that a fault
	// bites at all.
	Control bool
}

// All are all plants.
var All = slices.Concat(core, ofRecipes, ofSystem, scripted, blind)
