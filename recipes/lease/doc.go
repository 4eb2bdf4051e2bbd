// Package lease has the commands and queries of leases. A lease that owns something is called a session. Package core
// has their records and their end, because every recipe depends on those. docs/promises.md has the guarantees.
//
// # Invariants
//
//   - A lease ends exactly at its deadline on the log clock, and a renewal after that fails. A client that counts its TTL
//     from before it sent the renewal therefore stops first.
//   - An ordinary renewal writes only the deadline and takes no revision, because it is the most frequent command.
//   - A session with presence streams (presence.go) has two of them. A crashed node closes one, and a crashed client both.
//     Only the close of both shortens the deadline, to the grace period, and then only a new stream renews the session.
//
// The queries ask each recipe about a session: which of its grants it has lost (grants.go), what it owns and awaits
// (possessions.go, waits.go), and whether a command only gives up a part of it (release.go). restore.go gives leases a
// new TTL in a restored cluster.
package lease
