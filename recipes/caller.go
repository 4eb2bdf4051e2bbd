package recipes

import (
	"bytes"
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
	// Name is the user's name, in commands that take a grant from its holder.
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
	if len(c.Writes) == 0 || len(ownedBy(r, leaseID, 1)) > 0 {
		return false
	}
	all := false
	scanAttached(r, leaseID, func(key []byte) bool {
		all = slices.ContainsFunc(c.Writes, func(in *logv1.KeyRange) bool { return contains(in, key) })
		return all
	})
	return all
}

func contains(in *logv1.KeyRange, key []byte) bool {
	switch end := in.GetRangeEnd(); {
	case len(end) == 0:
		return bytes.Equal(key, in.GetKey())
	case len(end) == 1 && end[0] == 0:
		return bytes.Compare(key, in.GetKey()) >= 0
	default:
		return bytes.Compare(key, in.GetKey()) >= 0 && bytes.Compare(key, end) < 0
	}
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

// checkSession refuses a session that has ended, or is not the caller's to use.
func checkSession(r Reader, leaseID int64) *logv1.Refusal {
	if !leaseExists(r, leaseID) {
		return noLease(leaseID)
	}
	return checkOwner(r, leaseID, r.Caller().Sessions)
}

// checkHolder refuses a caller who acts on what another user's session holds. A token
// alone is no proof: everybody who may look at the thing sees it. Nobody may act on
// what an ended session has left.
func checkHolder(r Reader, leaseID int64) *logv1.Refusal {
	if sessionEnding(r, leaseID) {
		return noLease(leaseID)
	}
	return checkOwner(r, leaseID, r.Caller().Others)
}

// checkOwner refuses the session of another user, unless it may be used anyway. A session
// without a user is from before there were any.
func checkOwner(r Reader, leaseID int64, anyway bool) *logv1.Refusal {
	caller := r.Caller().User
	if caller == 0 || anyway {
		return nil
	}
	var session storagev1.LeaseRecord
	load(r, leaseKey(r, leaseID), &session)
	if owner := session.GetOwner(); owner == 0 || owner == caller || r.Caller().mayWriteAll(r, leaseID) {
		return nil
	}
	return refuse(logv1.Reason_REASON_NOT_OWNER, "session %d is that of another user", leaseID)
}

// checkUser refuses a client name that another user has taken: the answers that are kept
// for it are not the caller's.
func (c *dedupeClient) checkUser() *logv1.Refusal {
	caller := c.tx.Caller().User
	switch {
	case caller == 0 || c.User == caller:
		return nil
	case c.User == 0:
		c.User = caller
		return nil
	}
	return refuse(logv1.Reason_REASON_NOT_OWNER, "the requests of client %q are those of another user", c.name)
}

// without returns a sorted list without an element, and whether it was in the list.
func without(list []string, element string) ([]string, bool) {
	i, found := slices.BinarySearch(list, element)
	if !found {
		return list, false
	}
	return slices.Delete(list, i, i+1), true
}

// with returns a sorted list with an element, and whether it is new.
func with(list []string, element string) ([]string, bool) {
	i, found := slices.BinarySearch(list, element)
	if found {
		return list, false
	}
	return slices.Insert(list, i, element), true
}
