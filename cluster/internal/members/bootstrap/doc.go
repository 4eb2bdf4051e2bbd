// Package bootstrap decides, before Raft starts, which cluster a node belongs to: whether a node
// with an empty data directory founds a cluster or joins one (role.go), and whether an existing
// directory fits the configured peers (check.go) or was replaced by a standby (successor.go). Guard stops
// a node that founded a cluster alone although it already is a member of another.
//
// It may import api, datadir, catalog and peers. No goroutine outlives a call.
package bootstrap
