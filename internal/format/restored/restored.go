// Package restored decides where revisions continue after a restore (promise R2).
//
// A backup does not know what its cluster did afterwards, nor how often it has been restored.
// So a restore continues at the wall clock, in microseconds since 1970. A namespace commits
// fewer than a million revisions per second, so it stays behind the clock, and the next restore
// is above it. This assumes that the clock at a restore is not behind the clock at an earlier one.
package restored

import "time"

const (
	// DefaultBump is how far revisions move at least if the clock does not tell how old a backup is,
	// and by default in the restore of one namespace.
	DefaultBump = 1_000_000_000
	// clockRevisions begins the revisions that only a restore reaches.
	clockRevisions = 1_500_000_000_000_000
)

// Jump returns the least revision of a restore, and the least distance from the revisions of the
// backup, which matters if those are ahead of the clock. made is zero if it is unknown.
func Jump(made, now time.Time) (floor, skip int64) {
	if made.IsZero() || now.Before(made) {
		return max(now.UnixMicro(), made.UnixMicro()), DefaultBump
	}
	return now.UnixMicro(), now.UnixMicro() - made.UnixMicro() + 1
}

// Revision returns the revision at which a backup continues, at least bump above its own. A bump
// below the default is the operator's choice of an exact revision.
func Revision(backup, bump int64, made, now time.Time) int64 {
	if bump < DefaultBump {
		return backup + bump
	}
	if made.IsZero() && backup >= clockRevisions {
		made = time.UnixMicro(backup) // about when it was last restored
	}
	floor, skip := Jump(made, now)
	return max(floor, backup+bump-1+skip)
}

// Floor returns the floor of the IDs after a restore at a revision: that revision, or 0 if it is
// not from the clock.
func Floor(revision int64) int64 {
	if revision < clockRevisions {
		return 0
	}
	return revision
}

// LastID returns the ID above which counters continue after a restore at a revision.
func LastID(revision int64) int64 { return Floor(revision) * 1000 }
