package core

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// HolderCard is SessionCard with the caller's user, for what the journal records.
func HolderCard(tx Tx, leaseID int64, card *logv1.Card) *logv1.Card {
	out := SessionCard(tx, leaseID, card)
	if Since(tx, Format18) {
		out.User = tx.Caller().Name
	}
	return out
}

// GrantedCard is Stamped for the card of a request that is granted now. It records how long that has waited.
func GrantedCard(tx Tx, card *logv1.Card) *logv1.Card {
	out := Stamped(tx, card)
	if Since(tx, Format18) && card.GetSinceMs() != 0 {
		out.WaitedMs = max(0, out.SinceMs-card.SinceMs)
	}
	return out
}

// EmitEnd gives the journal the record of something that ends now. For a hold or a term, a loss that was just
// emitted replaces the cause.
func EmitEnd(tx Tx, record *logv1.HistoryRecord, cause string) {
	record.Type, record.Cause = logv1.HistoryRecord_TYPE_ENDED, cause
	EmitRecord(tx, record)
}

// EmitRecord gives the journal a record with the current time.
func EmitRecord(tx Tx, record *logv1.HistoryRecord) {
	record.AtMs = tx.WallMS()
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_History{History: record}})
}
