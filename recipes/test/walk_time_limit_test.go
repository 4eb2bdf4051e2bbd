package test

import (
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Promises R13 and R14: time limits and abandoned sessions keep the invariants of locks and elections.
func TestRandomWalkOfTimeLimits(t *testing.T) {
	testtier.Slow(t)
	checkReach(t, walk(t, (*walker).limitedCommand), []string{"lost time limit", "lost session expired", "lost broken", "upgraded"})
}

// limitedCommand gives a time limit to half of the other walks' requests. It also extends grants and abandons sessions.
func (w *walker) limitedCommand() *logv1.Command {
	w.checkLimits()
	cmd := &logv1.Command{NamespaceId: uint32(walkNamespace)}
	switch w.rand.IntN(30) {
	case 0:
		cmd.Body = &logv1.Command_AbandonLease{AbandonLease: &logv1.AbandonLease{LeaseId: w.rand.Int64N(walkSessions) + 1}}
	case 1:
		cmd.Body = &logv1.Command_ExtendHolds{ExtendHolds: &logv1.ExtendHolds{Holds: w.holds(0)}}
	case 2:
		cmd.Body = &logv1.Command_ExtendTerm{ExtendTerm: &logv1.ExtendTerm{Name: "a", Term: w.granted["election a"]}}
	case 3, 4, 5, 6, 7, 8:
		cmd = w.command()
	default:
		cmd = w.lockCommand()
	}
	limit := w.rand.Int64N(2) * (100 + w.rand.Int64N(1500))
	switch body := cmd.GetBody().(type) {
	case *logv1.Command_AcquireMutex:
		body.AcquireMutex.TimeLimitMs = limit
	case *logv1.Command_AcquireLocks:
		body.AcquireLocks.TimeLimitMs = limit
	case *logv1.Command_Campaign:
		body.Campaign.TimeLimitMs = limit
	}
	return cmd
}

// checkLimits checks that each time limit of a live session's grant has its timer.
func (w *walker) checkLimits() {
	w.Helper()
	r := w.state.Reader(walkNamespace)
	check := func(limit *logv1.TimeLimit, lease int64, kind core.TimerKind, columns []byte) {
		if limit != nil && (lease == 0 || w.alive(lease) && r.Get(core.TimerKey(r, core.Clock(limit.GetUntilMs()), kind, columns)) == nil) {
			w.Fatalf("the time limit %v of %q has no holder or no timer", limit, columns)
		}
	}
	for _, rec := range w.state.Records(walkNamespace, keys.Mutex) {
		var m storagev1.MutexRecord
		w.decode(rec, &m)
		check(m.GetTimeLimit(), m.GetLeaseId(), 16, keys.U32(append([]byte(nil), rec.Key[keys.HeaderLen:]...), 0))
	}
	for _, rec := range w.state.Records(walkNamespace, keys.MutexShare) {
		var share storagev1.MutexShareRecord
		w.decode(rec, &share)
		check(share.GetTimeLimit(), share.GetLeaseId(), 16, rec.Key[keys.HeaderLen:])
	}
	for _, rec := range w.state.Records(walkNamespace, keys.Election) {
		var e storagev1.ElectionRecord
		w.decode(rec, &e)
		check(e.GetTimeLimit(), e.GetLeaseId(), 17, rec.Key[keys.HeaderLen:])
	}
}
