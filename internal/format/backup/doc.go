// Package backup is the file of a whole cluster, or of a namespace: the state of each shard at one
// of its log entries, as its replicas have it.
//
//	magic    "CNCLBAK\n"
//	version  u8 = 1 or 2
//	header   length u32, conclave.storage.v1.BackupHeader, CRC-32C u32
//	states   of the shards in the header, each a stream of package internal/format/snapshot
//	sum      SHA-256 of everything before it
//
// Each state has its own checksums and ends by itself. docs/contributing/disk-format.md describes the same
// bytes.
package backup
