// Package registration maintains this node's membership in its cluster. It registers the node at each
// start, which makes it ready. It probes the other members, records conflicts with them, responds
// to their probes, and stops the node when it was removed, replaced, or started with the wrong data.
//
// A node has a name and, for each data directory, an incarnation. The node table records which
// incarnation a name belongs to. A node with another directory is rejected at its start (package
// bootstrap), at every Raft connection (catalog.Admit), and when it registers (register.go).
//
// It may import api, datadir, replica, catalog, peers, locator, reader and router. Registrar.Run owns
// its goroutines, and the peer pool runs Registrar.WatchPeer for each other node.
package registration
