package replica

import "testing"

// If a new version of Dragonboat renames a variable, go:linkname silently makes a new one.
func TestEntryLimits(t *testing.T) {
	for i, limit := range defaultEntryLimits {
		if limit <= maxEntriesBytes {
			t.Errorf("Dragonboat set limit %d to %d: the variable is not linked, or needs no override", i, limit)
		}
	}
}
