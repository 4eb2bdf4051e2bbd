// Package starts detects old copies of a data directory.
//
// A node counts the starts with its directory, and writes a random number for each start
// to the disk before it sends it to others. The cluster remembers the latest start of
// each node. An old copy does not know that start: its count is lower, or its numbers
// since the copy differ. Its node has lost later acknowledgements and votes, and must not
// take part (promise S2).
//
// A copy made since the latest start is not detected, e.g. a disk image that is restored
// before the node has started again: only the node itself knew how much it had written.
package starts

// Kept is how many numbers of its latest starts a node keeps.
const Kept = 32

// Known reports whether a node that has started count times, with the numbers nonces
// (latest first), knows the given start. Starts that are Kept or more ago count as
// known.
func Known(count uint64, nonces []uint64, start, nonce uint64) bool {
	if count < start || len(nonces) == 0 {
		return false
	}
	ago := count - start
	return ago >= Kept || ago < uint64(len(nonces)) && nonces[ago] == nonce
}
