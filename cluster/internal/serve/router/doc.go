// Package router takes a command to the leader of its shard, on this node or another, and retries
// it while that is safe. It also serves the commands that other nodes forward.
//
// It may import api, replica, catalog, peers, locator, reader and admission. Its only goroutines are those of
// ServeProposals, which end before that returns.
package router
