package recipes

// The command formats that changed what a rule does with an existing command.
// docs/contributing/disk-format.md lists the changes.
const (
	format7  = 7
	format8  = 8
	format9  = 9
	format11 = 11
	format12 = 12
	format14 = 14
	format15 = 15
	format16 = 16
	format17 = 17
	format18 = 18
)

// since reports whether the running command follows the rules of a format. A rule that changes
// keeps its former behavior otherwise, so that old entries replay as before and replicas of
// different versions stay equal.
//
// A leader whose node table is outdated can state an older format than an earlier entry did, and stored
// entries may state none. The former rule must therefore also accept the records that the new one writes.
func since(tx Tx, format uint32) bool { return tx.Format() >= format }
