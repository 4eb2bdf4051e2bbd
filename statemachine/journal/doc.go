// Package journal keeps who had each lock, term, instance and partition, and why that ended. A node has one journal for
// all of its replicas. It is derived from their events, and is no part of the replicated state.
//
// A commit only encodes its records into memory. Once a second, Run appends them to the files, and then replaces the
// manifest, which has the size of each file and the last log index of each shard. After a crash, entries up to that index
// are skipped, so no record is stored twice. What is lost for any reason becomes a gap, which queries report.
//
// The records are sorted into classes (sorter.go). Each has its own files and its own share of the space (files.go), so
// that frequent records cannot evict rare ones. There is no index: a query reads the files, newest first (query.go).
package journal
