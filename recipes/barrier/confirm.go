package barrier

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A crashed party waits until its session expires, so its restart would count as a second party. The restart
// cannot be told from another worker with the same identity, but only a living party renews. A complete round
// therefore begins only when each waiter has entered or renewed since the newest session with its identity was
// opened. Later arrivals meanwhile gather in further rounds, and move up if a waiter is lost.

// confirmed reports whether no waiter of a complete round may have been restarted. Otherwise it notes the sessions
// that must renew. entering is the party that completes the round and does not wait yet, or nil.
func (b *barrier) confirmed(tx core.Tx, r *storagev1.BarrierRound, entering *storagev1.PlaceRecord) bool {
	if !core.Since(tx, core.Format18) {
		return true
	}
	waiters, newest := waitEntering.At(tx, b.name, r.GetRound()), make(map[string]int64)
	note := func(party *storagev1.PlaceRecord) *storagev1.LeaseRecord {
		session := core.LoadLease(tx, party.GetLeaseId())
		if identity := party.GetCard().GetIdentity(); identity != "" { // without an identity, no restart is recognized
			newest[identity] = max(newest[identity], session.GetGrantedMs())
		}
		return session
	}
	if entering != nil {
		note(entering)
	}
	sessions := make([]*storagev1.LeaseRecord, len(waiters))
	for i, at := range waiters {
		sessions[i] = note(at.Waiter)
	}
	r.Unconfirmed = nil
	for i, at := range waiters {
		id, session := at.Waiter.GetLeaseId(), sessions[i]
		term, _ := core.LoadDeadline(tx, id)
		alive := max(at.Waiter.GetEnteredMs(), session.GetGrantedMs(), int64(term.Deadline)-session.GetTtlMs())
		if alive >= newest[at.Waiter.GetCard().GetIdentity()] {
			continue
		}
		r.Unconfirmed = append(r.Unconfirmed, id)
		if !session.GetAwaitedAtBarrier() {
			session.AwaitedAtBarrier = true
			core.Save(tx, core.LeaseKey(tx, id), session)
		}
	}
	return len(r.Unconfirmed) == 0
}

// confirmParty notes the renewal of a session at the barriers that it waits to enter.
func confirmParty(tx core.Tx, leaseID int64) {
	var names []string
	prefix := core.OwnedKey(tx, leaseID, core.OwnedWait, nil)
	tx.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		if p := core.ReadOwnedItem(tx, key[len(prefix)-1:]); p.Awaits == waitEntering {
			names = append(names, p.Name)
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

// moveUp fills the rounds that gather with the first waiters of later rounds.
func (b *barrier) moveUp(tx core.Tx) {
	for i, r := range b.GetRounds() {
		for _, later := range b.Rounds[i+1:] {
			for gathers(r) && !complete(r) && gathers(later) {
				var first core.OrderedWait
				waitEntering.Between(tx, b.name, later.GetRound(), later.GetRound(), func(at core.OrderedWait) bool {
					first = at
					return false
				})
				waitEntering.Move(tx, b.name, first, r.GetRound())
				r.Inside++
				later.Inside--
			}
		}
	}
}
