// Package archive encodes the keys of one namespace, as they were at one
// revision, as a stream of checksummed blocks: what `conclave snapshot save` writes, and
// `conclave snapshot restore` reads.
//
//	magic    "CNCLARC\n"
//	version  u8 = 1
//	header   block of conclave.storage.v1.ArchiveHeader
//	blocks   of conclave.storage.v1.ArchiveBlock: leases, keys, leases again, settings
//	end      u32 = 0
//	trailer  block of conclave.storage.v1.ArchiveTrailer
//	padding  zero bytes up to a multiple of 512
//	sum      optional: the SHA-256 of everything before it
//
// A block is its length as u32, its bytes, and their CRC-32C as u32. Integers are
// big-endian. docs/contributing/disk-format.md describes the same bytes for readers without Go.
//
// It is not a database file: it does not depend on a replica's tables, so it can be
// restored into any later version. Of other things than keys it has what was set for
// good, but no holds, jobs or waits.
//
// The padding is for etcdctl, which expects the size of a complete snapshot to be 32
// bytes above a multiple of 512: the database's pages and a SHA-256.
package archive
