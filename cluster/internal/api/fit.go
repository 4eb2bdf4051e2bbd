package api

import "fmt"

// FitError is the ErrNoSpace of a restore that would bring a node to a limit.
type FitError struct {
	Node, Resource, Remedy string
	// Needed and Available are in bytes. Needed is 0 if it is unknown.
	Needed, Available int64
}

// Error returns the cause and the remedy.
func (e *FitError) Error() string {
	if e.Needed == 0 {
		return fmt.Sprintf("the restore needs more %s than node %s has available: %s", e.Resource, e.Node, e.Remedy)
	}
	return fmt.Sprintf("the restore needs %.1f MiB of %s, and node %s has %.1f MiB available: %s",
		float64(e.Needed)/(1<<20), e.Resource, e.Node, float64(max(0, e.Available))/(1<<20), e.Remedy)
}

// Unwrap returns ErrNoSpace.
func (e *FitError) Unwrap() error { return ErrNoSpace }
