// Package process runs real conclave processes on this machine and tests what
// only real processes can show: kills, pauses, restarts, lost disks and the
// sentences that a user gets to read.
//
// Every node listens on loopback ports of its own, keeps its data in the test's
// directory and is ended with the test, by process id. CONCLAVE_TEST_BINARY names
// another binary than that of this checkout, e.g. a released one.
//
// The harness: package launch, node_test.go (one process and its lives),
// cluster_test.go (several, and what to ask them), command_test.go (conclave as a
// user types it), child_test.go (a client in a process of its own, to be killed
// and paused), wait_test.go.
package process
