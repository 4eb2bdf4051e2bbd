// Package catalog caches the node, namespace and shard tables of the system shard. From them it derives
// each node's address, which nodes may connect, and the command format that all nodes support.
//
// It may import api, datadir and replica, and reports changes upward only through Observer. Its one
// goroutine is the caller of Run.
//
// Catalog.loading is locked before Catalog.mu. The Observer is called with Catalog.mu held.
package catalog
