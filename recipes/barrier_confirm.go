package recipes

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// A crashed party waits until its session expires, so its restart would count as a second party. The restart
// cannot be told from another worker with the same identity, but only a living party renews. A complete round
// therefore begins only when each waiter has entered or renewed since the newest session with its identity was
// opened. Later arrivals meanwhile gather in further rounds, and move up if a waiter is lost.

// confirmed reports whether no waiter of a complete round may have been restarted. Otherwise it notes the sessions
// that must renew. entering is the party that completes the round and does not wait yet, or nil.
func (b *barrier) confirmed(tx Tx, r *storagev1.BarrierRound, entering *storagev1.PlaceRecord) bool {
	if !since(tx, format18) {
		return true
	}
	waiters, newest := waitEntering.at(tx, b.name, r.GetRound()), make(map[string]int64)
	note := func(party *storagev1.PlaceRecord) *storagev1.LeaseRecord {
		session := loadLease(tx, party.GetLeaseId())
		if identity := party.GetCard().GetIdentity(); identity != "" { // without one, no restart is recognized
			newest[identity] = max(newest[identity], session.GetGrantedMs())
		}
		return session
	}
	if entering != nil {
		note(entering)
	}
	sessions := make([]*storagev1.LeaseRecord, len(waiters))
	for i, at := range waiters {
		sessions[i] = note(at.waiter)
	}
	r.Unconfirmed = nil
	for i, at := range waiters {
		id, session := at.waiter.GetLeaseId(), sessions[i]
		term, _ := loadDeadline(tx, id)
		alive := max(at.waiter.GetEnteredMs(), session.GetGrantedMs(), int64(term.deadline)-session.GetTtlMs())
		if alive >= newest[at.waiter.GetCard().GetIdentity()] {
			continue
		}
		r.Unconfirmed = append(r.Unconfirmed, id)
		if !session.GetAwaitedAtBarrier() {
			session.AwaitedAtBarrier = true
			save(tx, leaseKey(tx, id), session)
		}
	}
	return len(r.Unconfirmed) == 0
}

// confirmParty notes the renewal of a session at the barriers that it waits to enter.
func confirmParty(tx Tx, leaseID int64) {
	var names []string
	prefix := ownedKey(tx, leaseID, ownedWait, nil)
	tx.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		if p := readOwnedItem(key[len(prefix)-1:]); p.awaits == waitEntering {
			names = append(names, p.name)
		}
		return true
	})
	for _, name := range names {
		b := loadBarrier(tx, name)
		r := b.gathering()
		if i := slices.Index(r.GetUnconfirmed(), leaseID); i >= 0 {
			if r.Unconfirmed = slices.Delete(r.Unconfirmed, i, i+1); len(r.Unconfirmed) == 0 {
				b.settle(tx, r)
			} else {
				b.save(tx)
			}
		}
	}
}

// open returns the round that has not begun and has room for a party, or nil.
func (b *barrier) open() *storagev1.BarrierRound {
	for _, r := range b.GetRounds() {
		if !r.GetBegun() && !complete(r) {
			return r
		}
	}
	return nil
}

// moveUp fills the rounds that gather with the first waiters of later ones.
func (b *barrier) moveUp(tx Tx) {
	for i, r := range b.GetRounds() {
		for _, later := range b.Rounds[i+1:] {
			for gathers(r) && !complete(r) && gathers(later) {
				var first orderedWait
				waitEntering.between(tx, b.name, later.GetRound(), later.GetRound(), func(at orderedWait) bool {
					first = at
					return false
				})
				waitEntering.move(tx, b.name, first, r.GetRound())
				r.Inside++
				later.Inside--
			}
		}
	}
}
