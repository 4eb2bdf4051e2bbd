// Package store stores the records of one shard replica: all of them in Pebble, and the
// hot ones also in memory.
//
// # Who uses it how
//
// The apply goroutine is the only writer. It opens a Batch, reads and changes records
// through it, and commits it: each Raft update is one batch, which Pebble gets
// atomically (promise S1). All other goroutines read through a View, which is the state after one
// commit. It waits for nobody, except when it is opened: until Pebble has the last commit.
// A hot view reads a few hot records from memory instead, between two batches (hot_view.go).
//
// # Where records are
//
//	      Batch (apply)                      View (queries, snapshots)
//	        │      │                               │
//	hot and │      │ cold                          │ hot and cold
//	derived ▼      ▼                               ▼
//	   ordered   pending changes ─ commit ─▶ recent, Pebble
//	   map
//
// keys.Where returns whether a table is hot, cold or derived. A batch changes hot
// records in the map at once, and collects changes of cold records in an overlay.
// Commit writes the final value of every changed record, so undoing a part of a batch
// (Mark, Rollback) leaves no trace in Pebble. Consecutive commits are merged until
// a view, a scan or a flush needs them in Pebble, or they are large (merge.go). Recently used records
// of tables that are read record by record are cached in memory (recent.go, ring.go). A commit that
// copies a large range is streamed into a file instead (copy.go, ingest.go). Scans skip
// spans in which an earlier scan found only deleted records (gaps.go).
//
// # Durability
//
// There is no write-ahead log: the Raft log serves as one, and is replayed from the
// applied index in the last surviving commit. Commits stay in memory until a memtable
// is full, or until Sync or Close makes all of them durable. What survives a crash,
// even one of the process alone, is always a prefix of the commits.
//
// A failed write or fsync ends the process through Options.Fatal (promise S3). Open
// refuses a DB whose manifest has lost records (witness.go).
package store
