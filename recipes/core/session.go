package core

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/api/leases"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// LeaseTerm is the part of a lease that renewals change. Its record is two
// 64-bit columns, not a message, because it is written at every renewal.
type LeaseTerm struct {
	Deadline Clock
	Renewals uint64
}

// LeaseKey returns the key of a lease's record.
func LeaseKey(r Reader, leaseID int64) []byte {
	return keys.I64(keys.Prefix(r.Namespace(), keys.Lease), leaseID)
}

// DeadlineKey returns the key of a lease's LeaseTerm.
func DeadlineKey(r Reader, leaseID int64) []byte {
	return keys.I64(keys.Prefix(r.Namespace(), keys.LeaseDeadline), leaseID)
}

// LeaseTimerKey returns the key of a lease's derived timer.
func LeaseTimerKey(r Reader, deadline Clock, leaseID int64) []byte {
	return keys.I64(keys.I64(keys.Prefix(r.Namespace(), keys.DerivedTimer), int64(deadline)), leaseID)
}

// SetDeadline writes a lease's deadline and arms its timer. The caller has disarmed the
// timer of the old deadline.
func SetDeadline(tx Tx, leaseID int64, term LeaseTerm) {
	value := keys.I64(make([]byte, 0, 16), int64(term.Deadline))
	tx.Set(DeadlineKey(tx, leaseID), keys.U64(value, term.Renewals))
	tx.Set(LeaseTimerKey(tx, term.Deadline, leaseID), []byte{})
}

// LoadDeadline returns the term of a lease, and whether the lease has a record.
func LoadDeadline(r Reader, leaseID int64) (LeaseTerm, bool) {
	key := DeadlineKey(r, leaseID)
	value := r.Get(key)
	if value == nil {
		return LeaseTerm{}, false
	}
	return DecodeTerm(key, value), true
}

// DecodeTerm decodes the record at a DeadlineKey.
func DecodeTerm(key, value []byte) LeaseTerm {
	deadline, rest, err := keys.ReadI64(value)
	if err != nil {
		panic(fmt.Sprintf("recipes: lease deadline at key %x: %v", key, err))
	}
	renewals, _, err := keys.ReadU64(rest)
	if err != nil {
		panic(fmt.Sprintf("recipes: lease deadline at key %x: %v", key, err))
	}
	return LeaseTerm{Deadline: Clock(deadline), Renewals: renewals}
}

// LiveTerm returns the term of a lease, and whether it is alive. A lease ends exactly at its
// deadline, even if the command that removes it is not applied yet (promise T3).
func LiveTerm(r Reader, leaseID int64) (LeaseTerm, bool) {
	term, found := LoadDeadline(r, leaseID)
	return term, found && term.Deadline > r.Clock()
}

// LeaseAlive reports whether a lease is alive.
func LeaseAlive(r Reader, leaseID int64) bool {
	_, alive := LiveTerm(r, leaseID)
	return alive
}

// leaseDeadline returns the log clock at which a lease ends unless renewed.
func leaseDeadline(r Reader, leaseID int64) (Clock, bool) {
	term, found := LoadDeadline(r, leaseID)
	return term.Deadline, found
}

// ExpiresIn returns the milliseconds until a lease's deadline, at least 0.
func ExpiresIn(r Reader, leaseID int64) int64 {
	deadline, found := leaseDeadline(r, leaseID)
	if !found {
		return 0
	}
	return max(0, int64(deadline-r.Clock()))
}

// The limits of a TTL, in milliseconds.
const (
	// With a shorter TTL, renewals would be due faster than they commit.
	MinTTL = 100
	// etcd's longest TTL, 9,000,000,000 seconds.
	MaxTTL = 9_000_000_000_000
)

// LoadLease returns the record of a lease, which is empty if there is none.
func LoadLease(r Reader, leaseID int64) *storagev1.LeaseRecord {
	lease := &storagev1.LeaseRecord{}
	Load(r, LeaseKey(r, leaseID), lease)
	return lease
}

// NoLease rejects a lease that does not exist or has ended.
func NoLease(leaseID int64) *logv1.Refusal {
	return Refuse(logv1.Reason_REASON_LEASE_NOT_FOUND, "lease %d does not exist or has ended", leaseID)
}

// Disconnected reports whether both streams of a session are closed. An index that has had no stream is
// not closed, because the client does not count it as broken.
func Disconnected(lease *storagev1.LeaseRecord) bool {
	streams := lease.GetPresence().GetStreams()
	return len(streams) == leases.Streams && streams[0].GetClosed() && streams[1].GetClosed()
}

// RebuildLeaseTimers fills the derived table of the leases' timers.
func RebuildLeaseTimers(tx Tx) {
	prefix := keys.Prefix(tx.Namespace(), keys.LeaseDeadline)
	var timers [][]byte
	tx.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		timers = append(timers, LeaseTimerKey(tx, DecodeTerm(key, value).Deadline, ColumnI64(key[len(prefix):])))
		return true
	})
	for _, timer := range timers {
		tx.Set(timer, []byte{})
	}
}
