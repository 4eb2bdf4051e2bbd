// Package mvcc stores the versioned keys of a namespace in an ordered record store: all
// versions of all keys since the last compaction.
//
// # Tables
//
//	Latest     raw key                  → the current version of a live key
//	History    escaped key, revision    → a version that was replaced or deleted,
//	                                      and the revision that ended it
//	Revisions  revision, number         → which key changed, and how
//	LeaseKeys  lease, raw key           → empty; the key is attached to the lease
//
// A version is valid at a revision r if its mod revision is ≤ r and it had not ended by
// r. So a read at the current revision only uses Latest. A key that is written once
// only has one more small record, in Revisions. History is first used by the second
// write of a key.
//
// # Compaction
//
// After a compaction to C, reads before C are refused. The changes of revision C itself
// stay in Revisions, because a watch may begin there. The versions that ended at or before
// C may be removed in steps (compact.go); until then, readers skip them.
//
// docs/contributing/disk-format.md describes the records byte by byte.
package mvcc
