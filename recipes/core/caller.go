package core

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Rights to things are decided before a command is proposed. Left for the rules is what
// only the state knows: whether these rights are still current when the command is
// applied, and whose session it is.

// Caller is the user a command comes from, and what the command may do beyond that user's
// own sessions.
type Caller struct {
	User uint64 // 0: without users, or the cluster itself
	// Name is the user's name, in the commands that have a Command.user_name.
	Name string
	// Others allows to act on what others hold, Sessions to use their sessions.
	Others, Sessions bool
	// Writes are the keys that the user may write, if that matters.
	Writes []*logv1.KeyRange
}

// CallerOf returns the caller of a command.
func CallerOf(cmd *logv1.Command) Caller {
	return Caller{User: cmd.GetUser(), Name: cmd.GetUserName(), Others: cmd.GetOthers(), Sessions: cmd.GetSessions(), Writes: cmd.GetWrites()}
}

// mayWriteAll reports whether a session has nothing but keys that the caller may write. One
// that has nothing at all is about to be used by its own user.
func (c Caller) mayWriteAll(r Reader, leaseID int64) bool {
	if len(c.Writes) == 0 || len(OwnedBy(r, leaseID, 1)) > 0 {
		return false
	}
	all := false
	ScanAttached(r, leaseID, func(key []byte) bool {
		all = slices.ContainsFunc(c.Writes, func(in *logv1.KeyRange) bool { return contains(in, key) })
		return all
	})
	return all
}

// checkStamp refuses a command that was let in by rights of which some have been taken
// away since (promise A2). Commands that no user proposes have no rights.
func checkStamp(tx Tx, cmd *logv1.Command) *logv1.Refusal {
	if cmd.GetRights() >= tx.Floor() {
		return nil
	}
	switch cmd.GetBody().(type) {
	case *logv1.Command_ExpireTimers, *logv1.Command_RegisterNode, *logv1.Command_RaiseFloor:
		return nil
	}
	return &logv1.Refusal{Reason: logv1.Reason_REASON_STALE_RIGHTS}
}

// CheckSession refuses a session that has ended, or is not the caller's to use.
func CheckSession(r Reader, leaseID int64) *logv1.Refusal {
	if !LeaseAlive(r, leaseID) {
		return NoLease(leaseID)
	}
	return CheckOwner(r, leaseID, r.Caller().Sessions)
}

// CheckHolder refuses a caller who acts on what another user's session holds. A token
// alone is no proof: everybody who may look at the thing sees it. Nobody may act on
// what an ended session has left.
func CheckHolder(r Reader, leaseID int64) *logv1.Refusal {
	if SessionEnding(r, leaseID) {
		return NoLease(leaseID)
	}
	return CheckOwner(r, leaseID, r.Caller().Others)
}

// CheckOwner refuses the session of another user, unless it may be used anyway. A session
// without a user is from before there were any.
func CheckOwner(r Reader, leaseID int64, anyway bool) *logv1.Refusal {
	caller := r.Caller().User
	if caller == 0 || anyway {
		return nil
	}
	var session storagev1.LeaseRecord
	Load(r, LeaseKey(r, leaseID), &session)
	if owner := session.GetOwner(); owner == 0 || owner == caller || r.Caller().mayWriteAll(r, leaseID) {
		return nil
	}
	return Refuse(logv1.Reason_REASON_NOT_OWNER, "session %d is that of another user", leaseID)
}
