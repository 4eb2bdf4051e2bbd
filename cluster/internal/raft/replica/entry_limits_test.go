package replica

import "testing"

// If a new version of Dragonboat renames a variable, go:linkname silently makes a new one.
func TestEntryLimits(t *testing.T) {
	for i, limit := range entryLimits {
		if limit.original <= limit.value {
			t.Errorf("Dragonboat set limit %d to %d: the variable is not linked, or needs no override", i, limit.original)
		}
	}
}
