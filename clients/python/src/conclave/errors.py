"""The exceptions of this package. docs/errors.md describes each reason."""

from . import api


class Error(Exception):
    """The base class. `reason` is stable; messages may change between versions."""

    reason = "INTERNAL"
    ran = False
    """Whether the error has left a block that had started. If so, a retry repeats what the block has done."""

    def __init__(self, message: str, reason: str | None = None, info: api.ErrorInfo | None = None) -> None:
        super().__init__(message)
        self.reason = reason or self.reason
        self.info: api.ErrorInfo = info or {}
        """The server's details, such as the holder of a lock or the compaction revision."""

    @property
    def retry_after(self) -> float:
        """The seconds to wait before a retry, or 0 if the server gave no advice."""
        return float(self.info.get("retryAfter", "0s").removesuffix("s"))


class Unavailable(Error):
    """No node served the request in time. That request had no effect; see also `ran`."""

    reason = "UNAVAILABLE"


class OutcomeUnknown(Error):
    """The write may have taken effect. Read the state before you repeat it."""

    reason = "OUTCOME_UNKNOWN"


class InvalidArgument(Error, ValueError):
    """An argument or setting violates the rule or size limit that the message names."""

    reason = "INVALID_ARGUMENT"


class LimitExceeded(Error):
    """A queue, a disk or another resource is full. Retry when its usage is lower."""


class NotUpgraded(Error):
    """A node runs a version that does not support the request."""

    reason = "NOT_UPGRADED"


class NotFound(Error):
    """The resource does not exist."""


class AlreadyExists(Error):
    """The resource already exists."""


class Conflict(Error):
    """The current state of the resource does not allow the operation."""


class Compacted(Error):
    """The revision was compacted. Read the current state, and continue from its revision."""


class RateLimited(Error):
    """The rate limit is reached. Retry after `retry_after` seconds."""


class WaitTimeout(Error, TimeoutError):
    """The wait for a lock, a term, a barrier, a counter or a job has timed out."""

    reason = "WAIT_TIMEOUT"


class Held(WaitTimeout):
    """The timeout was 0, and another session is the holder."""


class AlreadyHeld(Error):
    """This session already holds or waits for the resource. Use one session for each competitor."""

    reason = "ALREADY_HELD"


class Deadlock(Error):
    """Waiting would complete a wait-for cycle. Release the outer locks, then retry."""


class Canceled(Error):
    """The operation was stopped."""

    reason = "CANCELED"


class Closed(Error):
    """The application has closed the client or session, or released the hold."""

    reason = "CLOSED"


class Lost(Error):
    """Something that the client held has ended. Stop the work that relied on it."""

    reason = "LOST"


class LockLost(Lost):
    """A lock or a leadership term was lost."""


class ClaimLost(Lost):
    """The claim of a job was lost, so another worker may run the job."""


class SessionLost(Lost):
    """A session expired or was revoked, with everything that it held."""

    reason = "SESSION_LOST"


class GuardFailed(Lost):
    """A fencing check failed, so nothing was written."""


class LostAfterBlock(Lost):
    """A block ran to its end, but what it held had been lost, so it may have overlapped with a successor.

    The error is also an instance of the loss's own class, such as LockLost.
    """

    ran = True


class LockLostAfterBlock(LostAfterBlock, LockLost):
    """The block of a lock or term."""


class SessionLostAfterBlock(LostAfterBlock, SessionLost):
    """The block of a session."""


class ClosedAfterBlock(LostAfterBlock, Closed):
    """The session was closed during the block, and its hold-until time passed before the block's end."""


class ReleaseGuardFailed(GuardFailed, LockLost):
    """A fencing check failed in a transaction that releases a hold or term, which is one of its guards."""


class HandlersAbandoned(Error):
    """Too many handlers ignore `job.lost`, so the worker has stopped. Restart the process."""

    reason = "HANDLERS_ABANDONED"
    ran = True


class Unauthenticated(Error):
    """The credentials are missing or wrong."""


class PermissionDenied(Error):
    """The user lacks a permission."""


_REASONS: dict[type[Error], str] = {
    Unavailable: "NO_QUORUM SHUTTING_DOWN OVERLOADED",
    OutcomeUnknown: "OUTCOME_UNKNOWN STALE_REQUEST",
    InvalidArgument: "INVALID_ARGUMENT DUPLICATE_KEY FUTURE_REVISION TOO_LARGE TOO_MANY_OPERATIONS",
    LimitExceeded: "TOO_MANY QUEUE_FULL NO_SPACE QUOTA_EXCEEDED",
    NotUpgraded: "NOT_UPGRADED",
    Conflict: "WRONG_STATE OUT_OF_BOUNDS VALUE_CHANGED PARTITIONS_DIFFER IMPORT_CONFLICT NAMESPACE_NOT_EMPTY",
    Compacted: "COMPACTED",
    RateLimited: "RATE_LIMITED",
    WaitTimeout: "WAIT_TIMEOUT",
    Held: "HELD LOCK_DELAY",
    AlreadyHeld: "ALREADY_HELD ALREADY_WAITING",
    Deadlock: "DEADLOCK",
    Canceled: "WAIT_CANCELED",
    LockLost: "STALE_TOKEN NOT_HELD NO_LEADER",
    ClaimLost: "STALE_RECEIPT",
    SessionLost: "SESSION_LOST LEASE_NOT_FOUND",
    GuardFailed: "GUARD_FAILED",
    Unauthenticated: "UNAUTHENTICATED",
    PermissionDenied: "PERMISSION_DENIED NOT_OWNER",
}
_CLASSES = {reason: cls for cls, reasons in _REASONS.items() for reason in reasons.split()}


def _name_subject(error: Error, what: str) -> None:
    """Makes a server's error name what the request was about, and its holder."""
    if error.info and not str(error).startswith(what):
        holder = error.info.get("holder", {}).get("identity", "")
        held = f"; held by {holder}" if holder and f"by {holder}" not in str(error) else ""
        error.args = (f"{what}: {error}{held}",)


def _class_for(reason: str) -> type[Error]:
    if reason in _CLASSES:
        return _CLASSES[reason]
    if reason.endswith("_NOT_FOUND"):
        return NotFound
    return AlreadyExists if reason.endswith("_EXISTS") else Error
