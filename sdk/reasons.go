package conclave

import "github.com/conclavehq/conclave/sdk/internal/fault"

// Reason is a stable code for what went wrong. The service's reasons are the
// names of conclave.v1.ErrorReason without their prefix; UNAVAILABLE, CLOSED and
// the reasons of losses are the SDK's own.
type Reason string

// These are the errors of requests, namespaces and members.
var (
	// ErrInvalid is returned for an invalid request. The message explains why.
	ErrInvalid = fault.NewSentinel("invalid request", fault.Invalid, "DUPLICATE_KEY")
	// ErrTooLarge is returned for a request that exceeds a limit, which the
	// message names.
	ErrTooLarge = fault.NewSentinel("limit exceeded", fault.TooLarge, "TOO_MANY_OPERATIONS", "TOO_MANY")
	// ErrClusterReplaced ends a watch that would resume in a recreated or restored
	// cluster, whose revisions belong to another history. Read the current state again.
	ErrClusterReplaced = fault.NewSentinel("the cluster was replaced", fault.ClusterReplaced)
	// ErrNamespaceNotFound means that the namespace does not exist.
	ErrNamespaceNotFound = fault.NewSentinel("no such namespace", fault.NoNamespace)
	// ErrNamespaceExists means that the namespace exists already.
	ErrNamespaceExists = fault.NewSentinel("the namespace already exists", "NAMESPACE_EXISTS")
	// ErrNamespaceNotEmpty is returned when a copy starts in a namespace with
	// keys it did not import.
	ErrNamespaceNotEmpty = fault.NewSentinel("the namespace is not empty", "NAMESPACE_NOT_EMPTY")
	// ErrImportConflict is returned when a namespace is not as the import
	// expects, e.g. after another write; Revision is its current one.
	ErrImportConflict = fault.NewSentinel("the namespace has changed since the last import", "IMPORT_CONFLICT")
	// ErrMemberNotFound means that no node has the name.
	ErrMemberNotFound = fault.NewSentinel("no such member", "MEMBER_NOT_FOUND")
)

// These are the errors of authentication and authorization.
var (
	// ErrUnauthenticated means that authentication is enabled, and the client's credentials are missing or
	// invalid.
	ErrUnauthenticated = fault.NewSentinel("not authenticated", fault.Unauthenticated)
	// ErrPermissionDenied means that no role of the client's user permits this, or that the
	// session is that of another user.
	ErrPermissionDenied = fault.NewSentinel("permission denied", fault.PermissionDenied, fault.NotOwner)
	// ErrUserNotFound and ErrRoleNotFound mean that no user or role has the name, and
	// ErrUserExists and ErrRoleExists that one has it already.
	ErrUserNotFound = fault.NewSentinel("no such user", "USER_NOT_FOUND")
	ErrRoleNotFound = fault.NewSentinel("no such role", "ROLE_NOT_FOUND")
	ErrUserExists   = fault.NewSentinel("the user already exists", "USER_EXISTS")
	ErrRoleExists   = fault.NewSentinel("the role already exists", "ROLE_EXISTS")
)

// These are the errors of keys, transactions and leases.
var (
	// ErrKeyNotFound is returned if no such key exists at Revision.
	ErrKeyNotFound = fault.NewSentinel("no such key", fault.KeyNotFound)
	// ErrCompacted is returned for a compacted revision; Revision is the oldest
	// one kept.
	ErrCompacted = fault.NewSentinel("the revision is compacted", fault.Compacted)
	// ErrFutureRevision is returned for a revision above the current one,
	// Revision.
	ErrFutureRevision = fault.NewSentinel("the revision is in the future", "FUTURE_REVISION")
	// ErrGuardFailed means that a guard's token, term or receipt is not the
	// current one. Nothing was written. The error also matches ErrLost.
	ErrGuardFailed = fault.NewSentinel("a fencing check (guard) failed", fault.GuardFailed)
	// ErrLeaseNotFound means that the lease has ended or never existed.
	ErrLeaseNotFound = fault.NewSentinel("no such lease", fault.LeaseNotFound)
	// ErrLeaseExists means that the requested lease ID is taken.
	ErrLeaseExists = fault.NewSentinel("the lease already exists", "LEASE_EXISTS")
)

// These are the errors of mutexes and elections.
var (
	// ErrHeld means that another session holds the mutex or leads the election. Holder identifies it, and
	// RetryAfter is the time until it expires unless it is renewed. A lock delay, a limit or
	// an earlier waiter can also block a mutex that has no holder.
	ErrHeld = fault.NewSentinel("held by another session", "HELD", "LOCK_DELAY")
	// ErrAlreadyHeld means that the caller's explicit session has the mutex or election. Goroutines that
	// must exclude each other use Client.Mutex or Client.Election.
	ErrAlreadyHeld = fault.NewSentinel("already held by this session", "ALREADY_HELD")
	// ErrAlreadyWaiting means that the caller's session is already in that wait queue.
	ErrAlreadyWaiting = fault.NewSentinel("this session is already waiting for it", "ALREADY_WAITING")
	// ErrStaleToken means that the token or term is not the current one.
	ErrStaleToken = fault.NewSentinel("the fencing token is stale", fault.StaleToken)
	// ErrNotHeld means that the mutex is not held.
	ErrNotHeld = fault.NewSentinel("not held", fault.NotHeld)
	// ErrWaitTimeout means that the wait reached the limit set by WithWait.
	// It also matches ErrDeadlock, which programs handle alike: release, and try again.
	ErrWaitTimeout = fault.NewSentinel("the wait timed out", fault.WaitTimeout, fault.Deadlock)
	// ErrDeadlock means that the wait would close a wait-for cycle, which Error.Circle returns. Detection
	// requires that nested mutexes are locked with the context of the enclosing Do or Hold.
	ErrDeadlock = fault.NewSentinel("waiting would deadlock", fault.Deadlock)
	// ErrWaitCanceled means that the wait was canceled.
	ErrWaitCanceled = fault.NewSentinel("the wait was canceled", fault.WaitCanceled)
	// ErrNoLeader means that the election has no leader.
	ErrNoLeader = fault.NewSentinel("the election has no leader", fault.NoLeader)
	// ErrCandidateNotFound means that no candidate has the identity.
	ErrCandidateNotFound = fault.NewSentinel("no such candidate", "CANDIDATE_NOT_FOUND")
)

// These errors explain why a hold, term, claim or session ended. context.Cause returns them for its
// context.
var (
	// ErrLost matches every loss: the caller no longer has what it held.
	ErrLost = fault.ErrLost
	// ErrBroken means that an administrator ended the hold, term or claim; Message has the reason, and
	// Actor names the administrator. It also matches ErrTimeLimit.
	ErrBroken = fault.NewSentinel("broken by an administrator", fault.Broken, fault.TimeLimit)
	// ErrTimeLimit means that the hold or term was not extended in time; see WithTimeLimit.
	ErrTimeLimit = fault.NewSentinel("the time limit has passed", fault.TimeLimit)
	// ErrSessionLost matches every end of a session that its owner did not cause.
	ErrSessionLost = fault.NewSentinel("the session is lost", fault.SessionLost, fault.SessionExpired)
	// ErrSessionExpired means that no renewal was acknowledged in time, or that a session with
	// WithReleaseOnDisconnect was disconnected.
	ErrSessionExpired = fault.NewSentinel("the session expired", fault.SessionExpired)
	// ErrSessionClosed means that the program closed the session.
	ErrSessionClosed = fault.ErrSessionClosed
	// ErrReleased means that the program itself released the resource.
	ErrReleased = fault.ErrReleased
)

// These are the errors of queues and the registry.
var (
	// ErrQueueNotFound means that the queue was never created, or was deleted.
	ErrQueueNotFound = fault.NewSentinel("no such queue", "QUEUE_NOT_FOUND")
	// ErrQueueFull means that the queue accepts no more jobs.
	ErrQueueFull = fault.NewSentinel("the queue is full", "QUEUE_FULL")
	// ErrJobNotFound means that the job does not exist.
	ErrJobNotFound = fault.NewSentinel("no such job", fault.JobNotFound)
	// ErrResultDropped means that a job is done, but its result was not stored at a disk limit or size quota.
	ErrResultDropped = fault.NewSentinel("the job's result was dropped", fault.ResultDropped)
	// ErrResultExpired means that a job is done, but its result is no longer retained.
	ErrResultExpired = fault.NewSentinel("the job's result has expired", fault.ResultExpired)
	// ErrStaleReceipt means that the claim has ended; another worker may have the
	// job.
	ErrStaleReceipt = fault.NewSentinel("the receipt is stale", fault.StaleReceipt)
	// ErrWrongState means that the job's state does not allow the operation.
	ErrWrongState = fault.NewSentinel("the current state does not allow this operation", fault.WrongState)
	// ErrScheduleNotFound means that the schedule does not exist.
	ErrScheduleNotFound = fault.NewSentinel("no such schedule", "SCHEDULE_NOT_FOUND")
	// ErrScheduleExists means that a schedule has the name; see Replace.
	ErrScheduleExists = fault.NewSentinel("the schedule already exists", "SCHEDULE_EXISTS")
	// ErrInstanceNotFound means that the instance does not exist.
	ErrInstanceNotFound = fault.NewSentinel("no such instance", "INSTANCE_NOT_FOUND")
	// ErrInstanceExists means that another session registered the instance.
	ErrInstanceExists = fault.NewSentinel("the instance already exists", "INSTANCE_EXISTS")
)

// ErrNoSpace is returned when a node's disk is too full for a request that would grow the state or
// delete much at once, or when a node is at its memory limit and the request would add to its state.
// The message says which, and what takes the most memory. Deleted data uses space until it is compacted, so
// delete in parts and compact after each. The request had no effect. Freeing space may require an
// operator, so a call is retried only if an earlier attempt may have taken effect; RetryAfter is
// how long to wait before trying again.
var ErrNoSpace = fault.NewSentinel("a node is low on disk space", fault.NoSpace)

// ErrQuotaExceeded is returned for a request that would grow a namespace that is over its size
// quota. The request had no effect, and is retried only as for ErrNoSpace. Sessions, claims, acks,
// releases and deletes still work. A namespace over its write quota returns ErrOverloaded instead.
var ErrQuotaExceeded = fault.NewSentinel("the namespace is over its size quota", fault.QuotaExceeded)

// Cluster and connection errors. Calls that can be repeated safely retry all but
// ErrClosed and ErrNotUpgraded until their context is done.
var (
	// ErrUnavailable means that no endpoint responded.
	ErrUnavailable = fault.NewSentinel("no endpoint responded", fault.Unavailable, fault.ShuttingDown)
	// ErrNotUpgraded means that a node is too old for the request. If the node lacks the call, the client
	// first tries other nodes.
	ErrNotUpgraded = fault.NewSentinel("a node does not support the request", fault.NotUpgraded, fault.Unimplemented)
	// ErrNoQuorum means that a majority of the nodes is unavailable.
	ErrNoQuorum = fault.NewSentinel("no quorum", fault.NoQuorum)
	// ErrOverloaded means that too many requests are waiting, or that the namespace is over its
	// write quota.
	ErrOverloaded = fault.NewSentinel("overloaded", fault.Overloaded)
	// ErrOutcomeUnknown means that the mutation may or may not have taken effect.
	ErrOutcomeUnknown = fault.NewSentinel("the outcome is unknown", fault.OutcomeUnknown, "STALE_REQUEST")
	// ErrClosed means that the client is closed. A write that Close interrupted may have taken effect.
	ErrClosed = fault.ErrClosed
)
