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
)

// Versioned is a Tx that knows the command format of its batch. Any other Tx gets the rules of the
// formats below 7.
type Versioned interface {
	Tx
	// Format returns the command format of the running command's batch, 0 if it is below 7.
	Format() uint32
}

// since reports whether the running command follows the rules of a format. A rule that changes
// keeps its former behavior otherwise, so that old entries replay as before and replicas of
// different versions stay equal.
//
// A leader that has not yet read the cluster's membership states no format. The former rule must
// therefore also accept the records that the new one writes.
func since(tx Tx, format uint32) bool {
	versioned, ok := tx.(Versioned)
	return ok && versioned.Format() >= format
}
