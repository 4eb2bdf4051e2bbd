package election

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Present visits the term of an election.
func Present(r core.Reader, name string, visit func(*logv1.HistoryRecord)) {
	if e := loadElection(r, name); !nobodyLeads(e) {
		visit(termRecord(name, e))
	}
}

func termRecord(name string, e *storagev1.ElectionRecord) *logv1.HistoryRecord {
	return &logv1.HistoryRecord{Thing: thing, Name: name, Token: e.Term, LeaseId: e.LeaseId, Card: e.Card}
}
