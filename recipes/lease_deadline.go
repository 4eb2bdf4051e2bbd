package recipes

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// leaseTerm is the part of a lease that renewals change. Its record is two
// 64-bit columns, not a message, because it is written at every renewal.
type leaseTerm struct {
	deadline Clock
	renewals uint64
}

func leaseKey(r Reader, leaseID int64) []byte {
	return keys.I64(keys.Prefix(r.Namespace(), keys.Lease), leaseID)
}

func deadlineKey(r Reader, leaseID int64) []byte {
	return keys.I64(keys.Prefix(r.Namespace(), keys.LeaseDeadline), leaseID)
}

// leaseTimerKey returns the key of a lease's derived timer.
func leaseTimerKey(r Reader, deadline Clock, leaseID int64) []byte {
	return keys.I64(keys.I64(keys.Prefix(r.Namespace(), keys.DerivedTimer), int64(deadline)), leaseID)
}

// setDeadline writes a lease's deadline and arms its timer. The caller has disarmed the
// timer of the old deadline.
func setDeadline(tx Tx, leaseID int64, term leaseTerm) {
	value := keys.I64(make([]byte, 0, 16), int64(term.deadline))
	tx.Set(deadlineKey(tx, leaseID), keys.U64(value, term.renewals))
	tx.Set(leaseTimerKey(tx, term.deadline, leaseID), []byte{})
}

func loadDeadline(r Reader, leaseID int64) (leaseTerm, bool) {
	key := deadlineKey(r, leaseID)
	value := r.Get(key)
	if value == nil {
		return leaseTerm{}, false
	}
	return decodeTerm(key, value), true
}

func decodeTerm(key, value []byte) leaseTerm {
	deadline, rest, err := keys.ReadI64(value)
	if err != nil {
		panic(fmt.Sprintf("recipes: lease deadline at key %x: %v", key, err))
	}
	renewals, _, err := keys.ReadU64(rest)
	if err != nil {
		panic(fmt.Sprintf("recipes: lease deadline at key %x: %v", key, err))
	}
	return leaseTerm{deadline: Clock(deadline), renewals: renewals}
}

// liveTerm returns the term of a lease, and whether it is alive. A lease ends exactly at its
// deadline, even if the command that removes it is not applied yet (promise T3).
func liveTerm(r Reader, leaseID int64) (leaseTerm, bool) {
	term, found := loadDeadline(r, leaseID)
	return term, found && term.deadline > r.Clock()
}

// leaseExists reports whether a lease is alive.
func leaseExists(r Reader, leaseID int64) bool {
	_, alive := liveTerm(r, leaseID)
	return alive
}

// LeaseAlive reports whether keys can be attached to a lease.
func LeaseAlive(r Reader, leaseID int64) bool { return leaseExists(r, leaseID) }

// leaseDeadline returns the log clock at which a lease ends unless renewed.
func leaseDeadline(r Reader, leaseID int64) (Clock, bool) {
	term, found := loadDeadline(r, leaseID)
	return term.deadline, found
}

// expiresIn returns the milliseconds until a lease's deadline, at least 0.
func expiresIn(r Reader, leaseID int64) int64 {
	deadline, found := leaseDeadline(r, leaseID)
	if !found {
		return 0
	}
	return max(0, int64(deadline-r.Clock()))
}
