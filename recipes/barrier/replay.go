package barrier

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file only replays old entries, and finishes the rounds that they began.
//
// In format 17, a round could begin with both sessions of a restarted party, and the party that it had left out
// then replaced the lost session.

// noteRepeats records the identities of a round that has just begun, if one of them is repeated.
func (b *barrier) noteRepeats(tx core.Tx, r *storagev1.BarrierRound) {
	if !core.Since(tx, core.Format17) || core.Since(tx, core.Format18) || r.GetOnLoss() != logv1.OnLoss_ON_LOSS_UNSPECIFIED {
		return
	}
	var identities []string
	sessions := make(map[string]int)
	b.eachParty(tx, r.GetRound(), func(_ int64, party *storagev1.BarrierPartyRecord) {
		identity := party.GetCard().GetIdentity()
		if sessions[identity]++; sessions[identity] <= 2 {
			identities = append(identities, identity)
		}
	})
	if len(identities) > len(sessions) {
		r.Identities = identities
	}
}

// leftOut reports whether a round has begun without a party because it may have counted both sessions of a
// restarted party, and one of those sessions is now lost.
func leftOut(r *storagev1.BarrierRound, party, lost string) bool {
	identities := r.GetIdentities()
	first := slices.Index(identities, lost)
	return first >= 0 && slices.Contains(identities[first+1:], lost) && !slices.Contains(identities, party)
}

// noteReplacement records that a party has replaced a lost party.
func noteReplacement(r *storagev1.BarrierRound, party, lost string) {
	if party != lost {
		r.Identities[slices.Index(r.GetIdentities(), lost)] = party
	}
}
