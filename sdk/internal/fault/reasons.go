package fault

import "errors"

// The reasons that the SDK itself uses. They are untyped, so they are also values of conclave.Reason.
const (
	Invalid        = "INVALID_ARGUMENT"
	TooLarge       = "TOO_LARGE"
	KeyNotFound    = "KEY_NOT_FOUND"
	Compacted      = "COMPACTED"
	LeaseNotFound  = "LEASE_NOT_FOUND"
	NoNamespace    = "NAMESPACE_NOT_FOUND"
	StaleToken     = "STALE_TOKEN"
	GuardFailed    = "GUARD_FAILED"
	NotHeld        = "NOT_HELD"
	NoLeader       = "NO_LEADER"
	WaitTimeout    = "WAIT_TIMEOUT"
	WaitCanceled   = "WAIT_CANCELED"
	TicketNotFound = "TICKET_NOT_FOUND"
	AlreadyHeld    = "ALREADY_HELD"
	AlreadyWaiting = "ALREADY_WAITING"
	TooMany        = "TOO_MANY"
	Deadlock       = "DEADLOCK"
	JobNotFound    = "JOB_NOT_FOUND"
	StaleReceipt   = "STALE_RECEIPT"
	WrongState     = "WRONG_STATE"
	NoQuorum       = "NO_QUORUM"
	Overloaded     = "OVERLOADED"
	ShuttingDown   = "SHUTTING_DOWN"
	OutcomeUnknown = "OUTCOME_UNKNOWN"
	NoSpace        = "NO_SPACE"
	QuotaExceeded  = "QUOTA_EXCEEDED"
	Resync         = "RESYNC"
	Internal       = "INTERNAL"

	PermissionDenied = "PERMISSION_DENIED"
	NotOwner         = "NOT_OWNER"
	Unauthenticated  = "UNAUTHENTICATED"
	AuthDisabled     = "AUTH_DISABLED"
	NotUpgraded      = "NOT_UPGRADED"

	// The SDK's own.
	Unavailable    = "UNAVAILABLE"
	Unimplemented  = "UNIMPLEMENTED"
	Closed         = "CLOSED"
	Released       = "RELEASED"
	Lost           = "LOST"
	Broken         = "BROKEN"
	TimeLimit      = "TIME_LIMIT"
	SessionExpired = "SESSION_EXPIRED"
	SessionLost    = "SESSION_LOST"
	SessionClosed  = "SESSION_CLOSED"

	ClusterReplaced   = "CLUSTER_REPLACED"
	PartitionsChanged = "PARTITIONS_CHANGED"
	HandlersAbandoned = "HANDLERS_ABANDONED"
	ResultDropped     = "RESULT_DROPPED"
	ResultExpired     = "RESULT_EXPIRED"
)

// These are the SDK's Err variables that its lower layers need. Package conclave documents them.
var (
	ErrClosed = NewSentinel("the client is closed", Closed)
	ErrLost   = NewSentinel("lost", Lost, Broken, TimeLimit, SessionExpired, SessionLost,
		StaleToken, NotHeld, StaleReceipt, GuardFailed)
	ErrReleased          = NewSentinel("released", Released)
	ErrSessionClosed     = NewSentinel("the session is closed", SessionClosed)
	ErrJobTimeout        = errors.New("the attempt has reached its time limit")
	ErrPartitionsChanged = NewSentinel("the partitions have changed", PartitionsChanged)
)

// Sentinel is the type of the Err variables: it matches errors with one of its reasons.
type Sentinel struct {
	Reasons []string
	text    string
}

func (s *Sentinel) Error() string { return s.text }

// NewSentinel returns an Err variable.
func NewSentinel(text string, reasons ...string) error {
	return &Sentinel{Reasons: reasons, text: text}
}
