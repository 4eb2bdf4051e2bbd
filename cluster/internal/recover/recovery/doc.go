// Package recovery builds the data of a new cluster from existing data, while Raft is not running:
//
//   - from a backup (restore.go) or from another store (convert.go). Both only prepare the state
//     (prepare.go). At their first start, the founders agree on the rest (found.go);
//   - from the state and log that survive a permanent quorum loss (force.go). stopped.go opens them,
//     and source.go combines the intact parts.
//
// In each case the new shards are built in a staging directory (founding.go), which then replaces
// the node's data. staged.go prepares a single namespace in the same way, for package backups,
// and rescue.go writes a backup from the directories of stopped nodes.
//
// It may import api, datadir, replica, catalog and peers. Its goroutines end with its calls.
package recovery
