package conclave

// Reason is a stable code for what went wrong. The service's reasons are the
// names of conclave.v1.ErrorReason without their prefix; UNAVAILABLE, CLOSED and
// the reasons of losses are the SDK's own.
type Reason string

// Reasons that the SDK itself uses.
const (
	reasonInvalid        Reason = "INVALID_ARGUMENT"
	reasonTooLarge       Reason = "TOO_LARGE"
	reasonKeyNotFound    Reason = "KEY_NOT_FOUND"
	reasonCompacted      Reason = "COMPACTED"
	reasonLeaseNotFound  Reason = "LEASE_NOT_FOUND"
	reasonNoNamespace    Reason = "NAMESPACE_NOT_FOUND"
	reasonStaleToken     Reason = "STALE_TOKEN"
	reasonGuardFailed    Reason = "GUARD_FAILED"
	reasonNotHeld        Reason = "NOT_HELD"
	reasonNoLeader       Reason = "NO_LEADER"
	reasonWaitTimeout    Reason = "WAIT_TIMEOUT"
	reasonWaitCanceled   Reason = "WAIT_CANCELED"
	reasonTicketNotFound Reason = "TICKET_NOT_FOUND"
	reasonDeadlock       Reason = "DEADLOCK"
	reasonJobNotFound    Reason = "JOB_NOT_FOUND"
	reasonStaleReceipt   Reason = "STALE_RECEIPT"
	reasonWrongState     Reason = "WRONG_STATE"
	reasonNoQuorum       Reason = "NO_QUORUM"
	reasonOverloaded     Reason = "OVERLOADED"
	reasonShuttingDown   Reason = "SHUTTING_DOWN"
	reasonOutcomeUnknown Reason = "OUTCOME_UNKNOWN"
	reasonNoSpace        Reason = "NO_SPACE"
	reasonQuotaExceeded  Reason = "QUOTA_EXCEEDED"
	reasonResync         Reason = "RESYNC"
	reasonInternal       Reason = "INTERNAL"

	reasonPermissionDenied Reason = "PERMISSION_DENIED"
	reasonNotOwner         Reason = "NOT_OWNER"
	reasonUnauthenticated  Reason = "UNAUTHENTICATED"
	reasonAuthDisabled     Reason = "AUTH_DISABLED"
	reasonNotUpgraded      Reason = "NOT_UPGRADED"

	// The SDK's own.
	reasonUnavailable    Reason = "UNAVAILABLE"
	reasonUnimplemented  Reason = "UNIMPLEMENTED"
	reasonClosed         Reason = "CLOSED"
	reasonReleased       Reason = "RELEASED"
	reasonLost           Reason = "LOST"
	reasonBroken         Reason = "BROKEN"
	reasonSessionExpired Reason = "SESSION_EXPIRED"
	reasonSessionLost    Reason = "SESSION_LOST"
	reasonSessionClosed  Reason = "SESSION_CLOSED"

	reasonClusterReplaced   Reason = "CLUSTER_REPLACED"
	reasonPartitionsChanged Reason = "PARTITIONS_CHANGED"
	reasonHandlersAbandoned Reason = "HANDLERS_ABANDONED"
	reasonResultDropped     Reason = "RESULT_DROPPED"
	reasonResultExpired     Reason = "RESULT_EXPIRED"
)

// These are the errors of requests, namespaces and members.
var (
	// ErrInvalid is returned for an invalid request. The message explains why.
	ErrInvalid = newSentinel("invalid request", reasonInvalid, "DUPLICATE_KEY")
	// ErrTooLarge is returned for a request that exceeds a limit, which the
	// message names.
	ErrTooLarge = newSentinel("limit exceeded", reasonTooLarge, "TOO_MANY_OPERATIONS", "TOO_MANY")
	// ErrClusterReplaced ends a watch that would resume in a recreated or restored
	// cluster, whose revisions belong to another history. Read the current state again.
	ErrClusterReplaced = newSentinel("the cluster was replaced", reasonClusterReplaced)
	// ErrNamespaceNotFound means that the namespace does not exist.
	ErrNamespaceNotFound = newSentinel("no such namespace", reasonNoNamespace)
	// ErrNamespaceExists means that the namespace exists already.
	ErrNamespaceExists = newSentinel("the namespace already exists", "NAMESPACE_EXISTS")
	// ErrNamespaceNotEmpty is returned when a copy starts in a namespace with
	// keys it did not import.
	ErrNamespaceNotEmpty = newSentinel("the namespace is not empty", "NAMESPACE_NOT_EMPTY")
	// ErrImportConflict is returned when a namespace is not as the import
	// expects, e.g. after another write; Revision is its current one.
	ErrImportConflict = newSentinel("the namespace has changed since the last import", "IMPORT_CONFLICT")
	// ErrMemberNotFound means that no node has the name.
	ErrMemberNotFound = newSentinel("no such member", "MEMBER_NOT_FOUND")
)

// These are the errors of authentication and authorization.
var (
	// ErrUnauthenticated means that authentication is enabled, and the client's credentials are missing or
	// invalid.
	ErrUnauthenticated = newSentinel("not authenticated", reasonUnauthenticated)
	// ErrPermissionDenied means that no role of the client's user permits this, or that the
	// session is that of another user.
	ErrPermissionDenied = newSentinel("permission denied", reasonPermissionDenied, reasonNotOwner)
	// ErrUserNotFound and ErrRoleNotFound mean that no user or role has the name, and
	// ErrUserExists and ErrRoleExists that one has it already.
	ErrUserNotFound = newSentinel("no such user", "USER_NOT_FOUND")
	ErrRoleNotFound = newSentinel("no such role", "ROLE_NOT_FOUND")
	ErrUserExists   = newSentinel("the user already exists", "USER_EXISTS")
	ErrRoleExists   = newSentinel("the role already exists", "ROLE_EXISTS")
)

// These are the errors of keys, transactions and leases.
var (
	// ErrKeyNotFound is returned if no such key exists at Revision.
	ErrKeyNotFound = newSentinel("no such key", reasonKeyNotFound)
	// ErrCompacted is returned for a compacted revision; Revision is the oldest
	// one kept.
	ErrCompacted = newSentinel("the revision is compacted", reasonCompacted)
	// ErrFutureRevision is returned for a revision above the current one,
	// Revision.
	ErrFutureRevision = newSentinel("the revision is in the future", "FUTURE_REVISION")
	// ErrGuardFailed means that a guard's token, term or receipt is not the
	// current one. Nothing was written. The error also matches ErrLost.
	ErrGuardFailed = newSentinel("a fencing check (guard) failed", reasonGuardFailed)
	// ErrLeaseNotFound means that the lease has ended or never existed.
	ErrLeaseNotFound = newSentinel("no such lease", reasonLeaseNotFound)
	// ErrLeaseExists means that the requested lease ID is taken.
	ErrLeaseExists = newSentinel("the lease already exists", "LEASE_EXISTS")
)

// These are the errors of mutexes and elections.
var (
	// ErrHeld means that another session holds the mutex or leads the election. Holder identifies it, and
	// RetryAfter is the time until it expires unless it is renewed. A lock delay, a limit or
	// an earlier waiter can also block a mutex that has no holder.
	ErrHeld = newSentinel("held by another session", "HELD", "LOCK_DELAY")
	// ErrAlreadyHeld means that the caller's session has the mutex or election;
	// Token is its token.
	ErrAlreadyHeld = newSentinel("already held by this session", "ALREADY_HELD")
	// ErrAlreadyWaiting means that the caller's session is already in that wait queue.
	ErrAlreadyWaiting = newSentinel("this session is already waiting for it", "ALREADY_WAITING")
	// ErrStaleToken means that the token or term is not the current one.
	ErrStaleToken = newSentinel("the fencing token is stale", reasonStaleToken)
	// ErrNotHeld means that the mutex is not held.
	ErrNotHeld = newSentinel("not held", reasonNotHeld)
	// ErrWaitTimeout means that the wait reached the limit set by WithWait.
	// It also matches ErrDeadlock, which programs handle alike: release, and try again.
	ErrWaitTimeout = newSentinel("the wait timed out", reasonWaitTimeout, reasonDeadlock)
	// ErrDeadlock means that the wait would close a wait-for cycle, which Error.Circle returns. Detection
	// requires that nested mutexes are locked with the context of the enclosing Do or Hold.
	ErrDeadlock = newSentinel("waiting would deadlock", reasonDeadlock)
	// ErrWaitCanceled means that the wait was canceled.
	ErrWaitCanceled = newSentinel("the wait was canceled", reasonWaitCanceled)
	// ErrNoLeader means that the election has no leader.
	ErrNoLeader = newSentinel("the election has no leader", reasonNoLeader)
	// ErrCandidateNotFound means that no candidate has the identity.
	ErrCandidateNotFound = newSentinel("no such candidate", "CANDIDATE_NOT_FOUND")
)

// These errors explain why a hold, term, claim or session ended. context.Cause returns them for its
// context.
var (
	// ErrLost matches every loss: the caller no longer has what it held.
	ErrLost = newSentinel("lost", reasonLost, reasonBroken, reasonSessionExpired, reasonSessionLost,
		reasonStaleToken, reasonNotHeld, reasonStaleReceipt, reasonGuardFailed)
	// ErrBroken means that an administrator ended the hold, term or claim; Message has the reason, and
	// Actor names the administrator.
	ErrBroken = newSentinel("broken by an administrator", reasonBroken)
	// ErrSessionLost matches every end of a session that its owner did not cause.
	ErrSessionLost = newSentinel("the session is lost", reasonSessionLost, reasonSessionExpired)
	// ErrSessionExpired means that no renewal was acknowledged in time, or that a session with
	// WithReleaseOnDisconnect was disconnected.
	ErrSessionExpired = newSentinel("the session expired", reasonSessionExpired)
	// ErrSessionClosed means that the program closed the session.
	ErrSessionClosed = newSentinel("the session is closed", reasonSessionClosed)
	// ErrReleased means that the program itself released the resource.
	ErrReleased = newSentinel("released", reasonReleased)
)

// These are the errors of queues and the registry.
var (
	// ErrQueueNotFound means that the queue was never created, or was deleted.
	ErrQueueNotFound = newSentinel("no such queue", "QUEUE_NOT_FOUND")
	// ErrQueueFull means that the queue accepts no more jobs.
	ErrQueueFull = newSentinel("the queue is full", "QUEUE_FULL")
	// ErrJobNotFound means that the job does not exist.
	ErrJobNotFound = newSentinel("no such job", reasonJobNotFound)
	// ErrResultDropped means that a job is done, but its result was not stored at a disk limit or size quota.
	ErrResultDropped = newSentinel("the job's result was dropped", reasonResultDropped)
	// ErrResultExpired means that a job is done, but its result is no longer retained.
	ErrResultExpired = newSentinel("the job's result has expired", reasonResultExpired)
	// ErrStaleReceipt means that the claim has ended; another worker may have the
	// job.
	ErrStaleReceipt = newSentinel("the receipt is stale", reasonStaleReceipt)
	// ErrWrongState means that the job's state does not allow the operation.
	ErrWrongState = newSentinel("the current state does not allow this operation", reasonWrongState)
	// ErrScheduleNotFound means that the schedule does not exist.
	ErrScheduleNotFound = newSentinel("no such schedule", "SCHEDULE_NOT_FOUND")
	// ErrScheduleExists means that a schedule has the name; see Replace.
	ErrScheduleExists = newSentinel("the schedule already exists", "SCHEDULE_EXISTS")
	// ErrInstanceNotFound means that the instance does not exist.
	ErrInstanceNotFound = newSentinel("no such instance", "INSTANCE_NOT_FOUND")
	// ErrInstanceExists means that another session registered the instance.
	ErrInstanceExists = newSentinel("the instance already exists", "INSTANCE_EXISTS")
)

// ErrNoSpace is returned when a node's disk is too full for a request that would grow the state or
// delete much at once, or when a node is at its memory limit and the request would add to its state.
// The message says which, and what takes the most memory. Deleted data uses space until it is compacted, so
// delete in parts and compact after each. The request had no effect. Freeing space may require an
// operator, so a call is retried only if an earlier attempt may have taken effect; RetryAfter is
// how long to wait before trying again.
var ErrNoSpace = newSentinel("a node is low on disk space", reasonNoSpace)

// ErrQuotaExceeded is returned for a request that would grow a namespace that is over its size
// quota. The request had no effect, and is retried only as for ErrNoSpace. Sessions, claims, acks,
// releases and deletes still work. A namespace over its write quota returns ErrOverloaded instead.
var ErrQuotaExceeded = newSentinel("the namespace is over its size quota", reasonQuotaExceeded)

// Cluster and connection errors. Calls that can be repeated safely retry all but
// ErrClosed and ErrNotUpgraded until their context is done.
var (
	// ErrUnavailable means that no endpoint responded.
	ErrUnavailable = newSentinel("no endpoint responded", reasonUnavailable, reasonShuttingDown)
	// ErrNotUpgraded means that a node is too old for the request. If the node lacks the call, the client
	// first tries other nodes.
	ErrNotUpgraded = newSentinel("a node does not support the request", reasonNotUpgraded, reasonUnimplemented)
	// ErrNoQuorum means that a majority of the nodes is unavailable.
	ErrNoQuorum = newSentinel("no quorum", reasonNoQuorum)
	// ErrOverloaded means that too many requests are waiting, or that the namespace is over its
	// write quota.
	ErrOverloaded = newSentinel("overloaded", reasonOverloaded)
	// ErrOutcomeUnknown means that the mutation may or may not have taken effect.
	ErrOutcomeUnknown = newSentinel("the outcome is unknown", reasonOutcomeUnknown, "STALE_REQUEST")
	// ErrClosed means that the client is closed. A write that Close interrupted may have taken effect.
	ErrClosed = newSentinel("the client is closed", reasonClosed)
)
