package recipes

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/api/leases"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

const (
	// With a shorter TTL, renewals would be due faster than they commit.
	minTTL = 100
	// etcd's longest TTL, 9,000,000,000 seconds.
	maxTTL = 9_000_000_000_000
	// How many owned items of a lease a query returns.
	ownsShown = 100
)

// GrantLease creates a lease.
func GrantLease(tx Tx, cmd *logv1.GrantLease) (*logv1.GrantLeaseResult, *logv1.Refusal) {
	leaseID, ttl := cmd.GetLeaseId(), cmd.GetTtlMs()
	switch {
	case leaseID == 0:
		return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a lease id is not 0")
	case ttl < minTTL || ttl > maxTTL:
		return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT,
			"a TTL of %d ms is not between %d and %d ms", ttl, minTTL, int64(maxTTL))
	case tx.Get(leaseKey(tx, leaseID)) != nil, sessionEnding(tx, leaseID):
		return nil, refuse(logv1.Reason_REASON_LEASE_EXISTS, "lease %d exists", leaseID)
	}

	save(tx, leaseKey(tx, leaseID), &storagev1.LeaseRecord{
		TtlMs:     ttl,
		Card:      stamped(tx, cmd.GetCard()),
		GrantedMs: int64(tx.Clock()),
		Owner:     tx.Caller().User,
	})
	setDeadline(tx, leaseID, leaseTerm{deadline: tx.Clock() + Clock(ttl)})
	return &logv1.GrantLeaseResult{LeaseId: leaseID, TtlMs: ttl}, nil
}

// RenewLease moves a lease's deadline to a full TTL from now. Unless it attaches a presence stream, it
// writes only the deadline, because renewals are the most frequent commands.
func RenewLease(tx Tx, cmd *logv1.RenewLease) (*logv1.RenewLeaseResult, *logv1.Refusal) {
	leaseID := cmd.GetLeaseId()
	term, alive := liveTerm(tx, leaseID)
	if !alive {
		return nil, noLease(leaseID)
	}
	if refusal := checkOwner(tx, leaseID, tx.Caller().Sessions); refusal != nil {
		return nil, refusal
	}
	var rec storagev1.LeaseRecord
	load(tx, leaseKey(tx, leaseID), &rec)
	if cmd.GetAttach() != nil {
		if refusal := attach(&rec, cmd); refusal != nil {
			return nil, refusal
		}
		save(tx, leaseKey(tx, leaseID), &rec)
	} else if disconnected(&rec) { // a crashed client's last renewal may arrive late
		return &logv1.RenewLeaseResult{Disconnected: true}, nil
	}
	if caller := tx.Caller().User; rec.Owner == 0 && caller != 0 {
		rec.Owner = caller // from before there were users: whoever keeps it alive has it
		save(tx, leaseKey(tx, leaseID), &rec)
	}
	tx.Delete(leaseTimerKey(tx, term.deadline, leaseID))
	setDeadline(tx, leaseID, leaseTerm{
		deadline: tx.Clock() + Clock(rec.GetTtlMs()),
		renewals: term.renewals + 1,
	})
	if rec.GetAwaitedAtBarrier() {
		rec.AwaitedAtBarrier = false
		save(tx, leaseKey(tx, leaseID), &rec)
		confirmParty(tx, leaseID)
	}
	return &logv1.RenewLeaseResult{TtlMs: rec.GetTtlMs()}, nil
}

// RevokeLease ends a lease and everything that it owns. This is a clean end, so it
// starts no lock-delay.
func RevokeLease(tx Tx, cmd *logv1.RevokeLease) (*logv1.RevokeLeaseResult, *logv1.Refusal) {
	term, found := loadDeadline(tx, cmd.GetLeaseId())
	if !found {
		return nil, noLease(cmd.GetLeaseId())
	}
	if refusal := checkOwner(tx, cmd.GetLeaseId(), tx.Caller().Sessions); refusal != nil {
		return nil, refusal
	}
	tx.Delete(leaseTimerKey(tx, term.deadline, cmd.GetLeaseId()))
	released := endLease(tx, cmd.GetLeaseId(), leaseEnd{
		event: "revoked", session: causeClosed, reason: cmd.GetReason(), clean: true,
	})
	return &logv1.RevokeLeaseResult{Released: released}, nil
}

// expireLeases ends the leases whose timers are due, unless they were renewed (promise
// T4), and returns them. All their waits end before the first of their holds, so that
// the search for the next waiter does not have to skip them one by one.
func expireLeases(tx Tx, timers []dueTimer) *logv1.ExpireTimersResult {
	var ended, keyTTLs, gone []int64
	for _, timer := range timers {
		leaseID, _, err := keys.ReadI64(timer.columns)
		if err != nil {
			panic(fmt.Sprintf("recipes: lease timer %x: %v", timer.key, err))
		}
		tx.Delete(timer.key)
		if term, found := loadDeadline(tx, leaseID); found && term.deadline <= tx.Clock() {
			ended = append(ended, leaseID)
			if since(tx, format8) && isKeyTTL(tx, leaseID, loadLease(tx, leaseID)) {
				keyTTLs = append(keyTTLs, leaseID)
			}
		}
	}
	ends := make([]leaseEnd, len(ended))
	for i, leaseID := range ended {
		lease := loadLease(tx, leaseID)
		ends[i] = leaseEnd{event: "expired", session: causeExpired, sessionExpired: !isKeyTTL(tx, leaseID, lease)}
		if disconnected(lease) {
			ends[i].disconnected, ends[i].reason, gone = true, leases.Disconnected, append(gone, leaseID)
		}
		if !endsInSteps(tx, leaseID) {
			dropWaits(tx, leaseID, causeExpired)
		}
	}
	for i, leaseID := range ended {
		endLease(tx, leaseID, ends[i])
	}
	return &logv1.ExpireTimersResult{ExpiredLeaseIds: ended, KeyTtlLeaseIds: keyTTLs, DisconnectedLeaseIds: gone}
}

func loadLease(r Reader, leaseID int64) *storagev1.LeaseRecord {
	lease := &storagev1.LeaseRecord{}
	load(r, leaseKey(r, leaseID), lease)
	return lease
}

// isKeyTTL reports whether a lease serves only as a TTL for keys, and not as a session.
func isKeyTTL(r Reader, leaseID int64, lease *storagev1.LeaseRecord) bool {
	return lease.GetPresence() == nil && lease.GetCard().GetIdentity() == "" && len(ownedBy(r, leaseID, 1)) == 0
}

// leaseEnd describes how a lease ends.
type leaseEnd struct {
	event   string // the cause in the LeaseEvent
	session string // the cause for everything that the lease owned
	reason  string
	clean   bool

	sessionExpired, disconnected bool // as in the LeaseEvent
}

// endLease removes a lease, releases everything that its session owns and deletes the
// attached keys, all in one revision; only the owned items of a large session follow in
// steps. It returns the number of owned items and keys removed. The caller has disarmed
// the timer.
func endLease(tx Tx, leaseID int64, end leaseEnd) int64 {
	// The lease goes first: whatever is granted next sees that it is gone.
	tx.Delete(leaseKey(tx, leaseID))
	tx.Delete(deadlineKey(tx, leaseID))

	releaseAll := releaseOwned
	switch {
	case lingers(tx, leaseID):
		releaseAll = releaseAllButGrants
	case endsInSteps(tx, leaseID):
		releaseAll = beginCleanup
	}
	released := releaseAll(tx, sessionEnd{leaseID: leaseID, cause: end.session, clean: end.clean, disconnected: end.disconnected})
	released += deleteAttached(tx, leaseID)
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Lease{Lease: &queryv1.LeaseEvent{
		LeaseId: leaseID, Cause: end.event, Reason: end.reason, SessionExpired: end.sessionExpired, Disconnected: end.disconnected,
	}}})
	return released
}

// Rebuild rebuilds the derived tables of a namespace, such as the timers of its leases. A
// replica calls it for each namespace when it opens or recovers.
func Rebuild(tx Tx) {
	rebuildNamespaceCounts(tx)
	prefix := keys.Prefix(tx.Namespace(), keys.LeaseDeadline)
	var timers [][]byte
	tx.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		leaseID, _, err := keys.ReadI64(key[len(prefix):])
		if err != nil {
			panic(fmt.Sprintf("recipes: lease deadline key %x: %v", key, err))
		}
		timers = append(timers, leaseTimerKey(tx, decodeTerm(key, value).deadline, leaseID))
		return true
	})
	for _, timer := range timers {
		tx.Set(timer, []byte{})
	}
}

// LeaseRemaining returns the milliseconds until a lease ends, 0 or less if it has.
func LeaseRemaining(r Reader, leaseID int64) int64 { return expiresIn(r, leaseID) }

// GetLease returns one lease.
func GetLease(r Reader, q *queryv1.GetLease) (*queryv1.GetLeaseResult, *logv1.Refusal) {
	if !leaseExists(r, q.GetLeaseId()) {
		return nil, noLease(q.GetLeaseId())
	}
	result := &queryv1.GetLeaseResult{
		Lease: leaseInfo(r, q.GetLeaseId(), len(q.GetCheck()) == 0),
		Lost:  lostGrants(r, q.GetLeaseId(), q.GetCheck()),
	}
	if q.GetKeys() {
		result.Lease.Keys = attachedKeys(r, q.GetLeaseId())
	}
	if q.GetGrants() {
		result.Grants, result.NextGrants = listGrants(r, q.GetLeaseId(), q.GetGrantsFrom())
	}
	return result, nil
}

// ListLeases returns the leases of a namespace, by ID.
func ListLeases(r Reader, q *queryv1.ListLeases) (*queryv1.ListLeasesResult, *logv1.Refusal) {
	page := newPage(q.GetLimit())
	prefix := keys.Prefix(r.Namespace(), keys.LeaseDeadline)
	from := prefix
	if q.GetAfterLeaseId() != 0 {
		from = keys.After(deadlineKey(r, q.GetAfterLeaseId()))
	}
	result := &queryv1.ListLeasesResult{}
	r.Scan(from, keys.After(prefix), func(key, value []byte) bool {
		if decodeTerm(key, value).deadline <= r.Clock() {
			return true
		}
		if !page.reserve() {
			result.More = true
			return false
		}
		leaseID, _, _ := keys.ReadI64(key[len(prefix):])
		info := leaseInfo(r, leaseID, !q.GetBrief())
		if q.GetCounts() {
			info.Counts = countOwnedItems(r, leaseID)
		}
		result.Leases = append(result.Leases, info)
		return true
	})
	return result, nil
}

// CountLeases returns the number of leases, and of the disconnected sessions among them.
func CountLeases(r Reader, _ *queryv1.CountLeases) (*queryv1.CountLeasesResult, *logv1.Refusal) {
	prefix, result := keys.Prefix(r.Namespace(), keys.Lease), &queryv1.CountLeasesResult{}
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		result.Leases++
		var lease storagev1.LeaseRecord
		if decode(key, value, &lease); disconnected(&lease) {
			result.Disconnected++
		}
		return true
	})
	return result, nil
}

func leaseInfo(r Reader, leaseID int64, owns bool) *queryv1.LeaseInfo {
	var rec storagev1.LeaseRecord
	load(r, leaseKey(r, leaseID), &rec)
	info := &queryv1.LeaseInfo{
		LeaseId:     leaseID,
		TtlMs:       rec.GetTtlMs(),
		RemainingMs: expiresIn(r, leaseID),
		Card:        rec.GetCard(),
		Owner:       rec.GetOwner(),

		GraceMs:      rec.GetPresence().GetGraceMs(),
		Disconnected: disconnected(&rec),
	}
	if !owns {
		return info
	}
	for _, entry := range ownedBy(r, leaseID, ownsShown) {
		info.Owns = append(info.Owns, describeOwnedItem(entry))
	}
	return info
}

// attachedKeys returns the keys attached to a lease, in order.
func attachedKeys(r Reader, leaseID int64) [][]byte {
	var attached [][]byte
	scanAttached(r, leaseID, func(key []byte) bool {
		attached = append(attached, key)
		return true
	})
	return attached
}

// scanAttached visits the keys attached to a lease, in order, until visit returns false.
func scanAttached(r Reader, leaseID int64, visit func(key []byte) bool) {
	prefix := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseKeys), leaseID)
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool { return visit(key[len(prefix):]) })
}

func noLease(leaseID int64) *logv1.Refusal {
	return refuse(logv1.Reason_REASON_LEASE_NOT_FOUND, "lease %d does not exist or has ended", leaseID)
}
