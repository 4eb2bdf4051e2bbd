// Package overview answers the calls of InspectService that scan a namespace: the overview with its
// findings, and the search. The reader's Querier filters by the caller's permissions.
package overview

import (
	"time"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/inspect"
)

// MaxScanned is the limit for the reader of a Scan.
const MaxScanned = 100_000

// Scan is one call's view of a namespace.
type Scan struct {
	Reader *inspect.Reader
	Viewer auth.Viewer
	Now    time.Time
	// Idle is the time since the last commit, during which the log clock has not advanced.
	Idle time.Duration
	// Sample remembers the elections, services and groups that no longer have a session.
	Sample *inspect.Sample
	// Quotas has the findings about the namespace as a whole.
	Quotas []*conclavev1.Finding
	// Schedule returns a schedule with its next times.
	Schedule func(*queryv1.ScheduleInfo) *conclavev1.Schedule
}
