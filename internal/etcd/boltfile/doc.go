// Package boltfile reads and writes the database files of etcd 3, which are its snapshots
// and the file member/snap/db of a data directory.
//
// They are bbolt databases with these buckets, whose integers are big-endian:
//
//	key        revision (8 bytes), '_', number within it (8 bytes), 't' for a deletion → mvccpb.KeyValue
//	lease      id (8 bytes) → leasepb.Lease
//	meta       consistent_index, term, scheduledCompactRev, finishedCompactRev, storageVersion
//	auth       authEnabled, authRevision
//	authUsers  name → authpb.User
//	authRoles  name → authpb.Role
//	members    id (hexadecimal) → JSON
//	members_removed, cluster, alarm
//
// A snapshot has the SHA-256 of the database after it. The history of keys is neither read
// nor written: both sides have the keys as they are at the last revision.
package boltfile
