package recipes

import (
	"cmp"
	"fmt"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// record is a storage message with the fast codec.
type record interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
	UnmarshalVT([]byte) error
}

// load decodes the record at key into rec and reports whether there is one. It panics
// if the record does not decode: the state is damaged, and the replica would diverge.
func load(r Reader, key []byte, rec record) bool {
	value := r.Get(key)
	if value == nil {
		return false
	}
	decode(key, value, rec)
	return true
}

// decode decodes a scanned record, panicking as load does.
func decode(key, value []byte, rec record) {
	if err := rec.UnmarshalVT(value); err != nil {
		panic(fmt.Sprintf("recipes: record at key %x does not decode: %v", key, err))
	}
}

// save encodes and writes a record.
func save(tx Tx, key []byte, rec record) {
	value := make([]byte, rec.SizeVT())
	if _, err := rec.MarshalToSizedBufferVT(value); err != nil {
		panic(fmt.Sprintf("recipes: record for key %x does not encode: %v", key, err))
	}
	tx.Set(key, value)
}

// refuse returns a refusal with a formatted sentence. The state keeps it as the first
// answer to a request ID, so nodes of different versions must form the same one: do not
// change the sentences of a release.
func refuse(reason logv1.Reason, format string, args ...any) *logv1.Refusal {
	return &logv1.Refusal{Reason: reason, Detail: fmt.Sprintf(format, args...)}
}

// stamped returns a copy of a card that begins at the batch's wall clock.
func stamped(tx Tx, card *logv1.Card) *logv1.Card {
	if card == nil {
		return &logv1.Card{SinceMs: tx.WallMS()}
	}
	out := card.CloneVT()
	out.SinceMs = tx.WallMS()
	return out
}

// sessionCard returns the card for a hold or wait of a session. If the caller's card
// has no identity, it gets the session's, so that every hold shows its owner (promise
// R5).
func sessionCard(tx Tx, leaseID int64, card *logv1.Card) *logv1.Card {
	out := stamped(tx, card)
	if out.Identity != "" {
		return out
	}
	var session storagev1.LeaseRecord
	load(tx, leaseKey(tx, leaseID), &session)
	out.Identity = session.GetCard().GetIdentity()
	out.Host = cmp.Or(out.Host, session.GetCard().GetHost())
	out.Pid = cmp.Or(out.Pid, session.GetCard().GetPid())
	return out
}
