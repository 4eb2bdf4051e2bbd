package leader

import "errors"

// A command without a result ends with one of these errors. After all but
// ErrOutcomeUnknown, it was not applied and never will be.
var (
	// ErrNotApplied is returned when this replica does not lead, or stopped leading
	// before the command was in the log. The next leader may accept it.
	ErrNotApplied = errors.New("not applied")
	// ErrOverloaded is returned when too many commands are waiting.
	ErrOverloaded = errors.New("overloaded: too many commands are waiting")
	// ErrNoSpace is returned when a node's disk is too full for a command that grows
	// the state or deletes much at once.
	ErrNoSpace = errors.New("no space: a node is low on disk space")
	// ErrTooLarge is returned for a command that does not fit in a log entry.
	ErrTooLarge = errors.New("the command is too large")
	// ErrOutcomeUnknown is returned when the command may have been applied, or may
	// still be. Only a command with a request ID is safe to retry.
	ErrOutcomeUnknown = errors.New("outcome unknown: the command may have been applied")
)
