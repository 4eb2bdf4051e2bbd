package pipeline

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// However the calls of a namespace end, they no longer count toward its share.
func TestEndedCallsLeaveTheirShare(t *testing.T) {
	const limit, put = 100, conclavev1.Procedure_PROCEDURE_KV_PUT
	procedures := tableOf([]*Procedure{{Number: put, NamespaceField: 1}})
	calls := func(namespace string, count int, ids uint64) (all []*conclavev1.Call) {
		request, err := proto.Marshal(&conclavev1.PutRequest{Namespace: namespace, Key: "k"})
		if err != nil {
			t.Fatal(err)
		}
		for i := range uint64(count) {
			all = append(all, &conclavev1.Call{CallId: i % ids, Procedure: put, Request: request})
		}
		return all
	}
	const cost = budget.CallBytes + 2*9 // the longest request
	size := func(l *load, call *conclavev1.Call) int { return l.costOf(call, procedures.find(put)) }
	answer := func(l *load, call *conclavev1.Call) {
		l.removeAnswered([]*answers{{replies: []conclavev1.Reply{{CallId: call.GetCallId()}}, calls: 1, size: size(l, call)}})
	}
	for name, c := range map[string]struct {
		ids uint64
		end func(*load, *conclavev1.Call)
	}{
		"answered":    {2 * limit, answer},
		"with one ID": {1, answer},
		"waiting": {2 * limit, func(l *load, call *conclavev1.Call) {
			l.removeWaiting(openCall{id: call.GetCallId(), size: size(l, call)})
		}},
		"closed": {2 * limit, func(l *load, _ *conclavev1.Call) { l.close() }},
	} {
		node := budget.New((limit*cost/7+1)*64, 1)
		var first, second, third load
		first.init(node)
		second.init(node)
		third.init(node)
		admitted, _, _ := first.add(calls("blue", limit, c.ids), procedures)
		for _, call := range admitted {
			c.end(&first, call)
		}
		if _, bytes, _ := node.Used(); len(admitted) != limit || bytes != 0 {
			t.Errorf("%s: %d were admitted, and %d bytes remain", name, len(admitted), bytes)
		}
		if admitted, rejected, _ := second.add(calls("red", 2*limit, 2*limit), procedures); len(admitted) != limit || len(rejected) != limit {
			t.Errorf("%s: %d calls of a flood were admitted, and %d rejected", name, len(admitted), len(rejected))
		}
		if admitted, _, _ := third.add(calls("blue@7", 5, 5), procedures); len(admitted) != 5 {
			t.Errorf("%s: %d of 5 calls were admitted beside the flood", name, len(admitted))
		}
	}
}
