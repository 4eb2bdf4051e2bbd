// Package system changes the namespace and permission tables of the system shard, and carries each
// change over to the data shards. The leader of the system shard completes changes that were
// interrupted.
//
// It may import api, replica, catalog, reader and router. Its one long-lived goroutine is the caller of
// Tables.Run.
package system
