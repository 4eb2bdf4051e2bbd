package api

import "time"

// QuotaError rejects a command because its namespace is over a quota. It matches ErrNoSpace for the
// size quota, and ErrOverloaded for the write quota.
type QuotaError struct {
	// Message names the namespace and the quota.
	Message string
	// RetryAfter is when the write quota admits the next command. It is 0 for the size quota.
	RetryAfter time.Duration
}

// Error returns the message.
func (e *QuotaError) Error() string { return e.Message }

// Unwrap returns ErrNoSpace or ErrOverloaded.
func (e *QuotaError) Unwrap() error {
	if e.RetryAfter > 0 {
		return ErrOverloaded
	}
	return ErrNoSpace
}
