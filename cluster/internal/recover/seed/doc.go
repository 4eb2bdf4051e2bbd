// Package seed makes a replica that begins with a state instead of an empty log.
//
//	Grow   a state, and entries of our own       → the directory of a state machine
//	Plant  the index of its last entry, members  → a Raft log that begins after it
//
// Dragonboat has a tool for the second half, which imports an exported snapshot. It is given
// one without content, as the engine itself writes for a state machine on disk: the state is
// in place already. Nodes that join later get it as from any other replica.
//
// The two halves have to agree. If the log began before the end of the state, the entries
// between would be taken for applied; if it began after it, they would be missing. Neither
// would be noticed.
package seed
