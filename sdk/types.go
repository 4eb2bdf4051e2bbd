package conclave

import (
	"math"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Revision numbers the committed changes of a namespace.
type Revision int64

// Token is a fencing token: the revision of a grant. Later grants in the same
// namespace have greater tokens. Election terms and job receipts are tokens, too.
// Tokens stay below 2^53.
type Token int64

// LeaseID identifies a lease, and thereby a session. 0 is none.
type LeaseID int64

// JobID identifies a job in its queue.
type JobID uint64

// String returns the number in decimal.
func (r Revision) String() string { return strconv.FormatInt(int64(r), 10) }

// String returns the number in decimal.
func (t Token) String() string { return strconv.FormatInt(int64(t), 10) }

// String returns the number in decimal.
func (id LeaseID) String() string { return strconv.FormatInt(int64(id), 10) }

// String returns the number in decimal.
func (id JobID) String() string { return strconv.FormatUint(uint64(id), 10) }

// Card is the owner metadata of a session, a hold, a waiter or a claim.
type Card struct {
	// Identity names the owner, e.g. "worker-7".
	Identity string
	// Host and PID locate its process.
	Host string
	PID  int64
	// Purpose is what the owner uses it for, e.g. "invoice run 2026-11".
	Purpose string
	// Since is when the service recorded it, by a node's wall clock.
	Since time.Time
	// Labels are those set with WithLabels.
	Labels map[string]string
}

// String formats the card as one line for logs and tables.
func (c Card) String() string {
	text := c.Identity
	if text == "" {
		text = "somebody"
	}
	if c.Host != "" {
		text += " on " + c.Host
	}
	if c.PID != 0 {
		text += " (pid " + strconv.FormatInt(c.PID, 10) + ")"
	}
	if c.Purpose != "" {
		text += " for " + strconv.Quote(c.Purpose)
	}
	return text
}

func cardFrom(c *conclavev1.Card) Card {
	card := Card{
		Identity: c.GetIdentity(),
		Host:     c.GetHost(),
		PID:      c.GetPid(),
		Purpose:  c.GetPurpose(),
		Labels:   c.GetLabels(),
	}
	card.Since = timeFrom(c.GetSince())
	return card
}

// optional returns nil for 0.
func optional(d time.Duration) *durationpb.Duration {
	if d == 0 {
		return nil
	}
	return durationpb.New(d)
}

// narrow converts n for a 32-bit field of a request. A number out of range stays out of the
// service's range, instead of wrapping around to a valid one.
func narrow(n int) int32 { return int32(min(max(n, math.MinInt32), math.MaxInt32)) }

// each converts the items of a list.
func each[From, To any](list []From, translate func(From) To) []To {
	if len(list) == 0 {
		return nil
	}
	out := make([]To, len(list))
	for i, item := range list {
		out[i] = translate(item)
	}
	return out
}
