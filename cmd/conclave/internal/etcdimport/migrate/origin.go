package migrate

import (
	"context"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/internal/format/archive"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Span is the keys in [From, To). An empty To means no end.
type Span struct{ From, To string }

// Prefix returns the span of the keys with a prefix; all keys have the empty one.
func Prefix(prefix string) Span {
	end := []byte(prefix)
	for len(end) > 0 && end[len(end)-1] == 0xFF {
		end = end[:len(end)-1]
	}
	if len(end) > 0 {
		end[len(end)-1]++
	}
	return Span{From: prefix, To: string(end)}
}

// Origin is a store that the keys of a span are moved from.
type Origin interface {
	// Source returns a name for the store and, if it is not everything, the span.
	Source() string
	// Head returns the current revision.
	Head(ctx context.Context) (int64, error)
	// At returns the keys as they were at a revision, and the current leases. Reading
	// fails with a CompactedError if the revision is compacted.
	At(revision int64) archive.Source
	// Count returns the number of keys at a revision.
	Count(ctx context.Context, revision int64) (int64, error)
	// LeaseIDs returns the IDs of the current leases.
	LeaseIDs(ctx context.Context) ([]int64, error)
	// TTL returns the granted TTL of a lease, or 0 if it does not exist.
	TTL(ctx context.Context, lease int64) (time.Duration, error)
	// Changes calls emit, in this goroutine, with the changes after a revision, in
	// order and without gaps, until ctx is done or emit fails. Without changes it
	// calls emit about once a second. It fails with a CompactedError if some of the
	// changes are compacted.
	Changes(ctx context.Context, after int64, emit func(Progress) error) error
}

// Progress is what Changes passes on.
type Progress struct {
	// Revisions has the revisions that changed something in the span, each complete.
	Revisions []conclave.ImportedRevision
	// Through is a revision up to which everything has been passed on, or 0 if that is
	// not known.
	Through int64
	// Head is the last known revision of the store.
	Head int64
}

// CompactedError means that a store has compacted a revision that was needed.
type CompactedError struct {
	// Asked is the revision that was needed, First the first one that is left.
	Asked, First int64
}

func (e *CompactedError) Error() string {
	return fmt.Sprintf("revision %d is compacted at the source; the oldest available revision is %d", e.Asked, e.First)
}
