package statemachine

import (
	"github.com/conclavehq/conclave/internal/stats"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/statemachine/journal"
)

// Operations returns the counts of the operations since the machine was created.
func (m *Machine) Operations() *stats.Operations { return &m.operations }

func (m *Machine) countResult(result *logv1.Result) {
	switch body := result.GetBody().(type) {
	case *logv1.Result_Put:
		m.operations.Puts.Add(1)
	case *logv1.Result_DeleteRange:
		m.operations.Deletes.Add(1)
	case *logv1.Result_Txn:
		m.countTxn(body.Txn)
	}
}

func (m *Machine) countAnswer(answer *queryv1.Answer) {
	switch body := answer.GetBody().(type) {
	case *queryv1.Answer_Range:
		m.operations.Ranges.Add(1)
	case *queryv1.Answer_ReadTxn:
		m.countTxn(body.ReadTxn)
	}
}

func (m *Machine) countTxn(txn *logv1.TxnResult) {
	m.operations.Txns.Add(1)
	for _, op := range txn.GetResults() {
		switch op := op.GetResult().(type) {
		case *logv1.TxnOpResult_Put:
			m.operations.Puts.Add(1)
		case *logv1.TxnOpResult_DeleteRange:
			m.operations.Deletes.Add(1)
		case *logv1.TxnOpResult_Range:
			m.operations.Ranges.Add(1)
		case *logv1.TxnOpResult_Txn:
			m.countTxn(op.Txn)
		}
	}
}

func (m *Machine) countLosses(events []*queryv1.Event) {
	var reasons map[int64]string
	revoked := func(cause string, leaseID int64) bool {
		if cause == core.CauseClosed && reasons == nil {
			reasons = journal.LeaseReasons(events)
		}
		return cause == core.CauseClosed && reasons[leaseID] != ""
	}
	for _, event := range events {
		var losses stats.Losses
		switch body := event.GetBody().(type) {
		case *queryv1.Event_Lease:
			if !body.Lease.GetSessionExpired() {
				continue
			}
			losses.Sessions = 1
			if body.Lease.GetDisconnected() {
				losses.Disconnected = 1
			}
		case *queryv1.Event_Lost:
			switch expired, limited, broken := recipes.LossCause(body.Lost); {
			case expired:
				losses.Expired[body.Lost.GetKind()] = 1
			case limited:
				losses.Limited[body.Lost.GetKind()] = 1
			case broken, revoked(body.Lost.GetCause(), body.Lost.GetLeaseId()):
				losses.Broken[body.Lost.GetKind()] = 1
			}
		case *queryv1.Event_History:
			switch r := body.History; {
			case r.GetThing() != logv1.Thing_THING_SERVICE:
				continue
			case r.GetCause() == core.CauseExpired:
				losses.ExpiredInstances = 1
			case r.GetLost(), revoked(r.GetCause(), r.GetLeaseId()):
				losses.RemovedInstances = 1
			default:
				continue
			}
		default:
			continue
		}
		m.operations.Losses.Add(event.GetNamespaceId(), losses)
	}
}
