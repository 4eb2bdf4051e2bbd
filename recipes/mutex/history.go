package mutex

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Present visits the holds of a mutex.
func Present(r core.Reader, name string, visit func(*logv1.HistoryRecord)) {
	if m := loadMutex(r, name); m.LeaseId != 0 {
		visit(holdRecord(name, m))
	}
	scanShares(r, name, func(slot uint32, share *storagev1.MutexShareRecord) bool {
		if share.LeaseId != 0 {
			visit(shareRecord(name, slot, share))
		}
		return true
	})
}

func holdRecord(name string, m *storagev1.MutexRecord) *logv1.HistoryRecord {
	return &logv1.HistoryRecord{Thing: thing, Name: name, Token: m.Token, LeaseId: m.LeaseId, Card: m.Card}
}

func shareRecord(name string, slot uint32, share *storagev1.MutexShareRecord) *logv1.HistoryRecord {
	return &logv1.HistoryRecord{Thing: thing, Name: name, Token: share.Token, Slot: &slot, LeaseId: share.LeaseId, Card: share.Card}
}
