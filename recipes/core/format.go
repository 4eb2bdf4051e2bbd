package core

// The command formats that changed what a rule does with an existing command.
// docs/contributing/disk-format.md lists the changes.
const (
	Format7  = 7
	Format8  = 8
	Format9  = 9
	Format11 = 11
	format12 = 12
	Format14 = 14
	Format15 = 15
	Format16 = 16
	Format17 = 17
	Format18 = 18
)

// Since reports whether the running command follows the rules of a format. A rule that changes
// keeps its former behavior otherwise, so that old entries replay as before and replicas of
// different versions stay equal.
//
// A leader whose node table is outdated can state an older format than an earlier entry did, and stored
// entries may state none. The former rule must therefore also accept the records that the new one writes.
func Since(tx Tx, format uint32) bool { return tx.Format() >= format }
