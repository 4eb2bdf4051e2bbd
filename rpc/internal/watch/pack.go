package watch

import (
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Pack sends changes in as few messages as their limits allow. The changes of a revision
// stay in one message (promise D4) unless they exceed it: then only the last message marks
// the revision as complete.
func Pack(batch feed.WatchBatch, send func(*conclavev1.WatchResponse) error) error {
	for len(batch.Events) > 0 {
		var page feed.WatchBatch
		page, batch = batch.Page()
		for events := page.Events; len(events) > 0; {
			part := events[:feed.Fitting(events)]
			events = events[len(part):]
			message := response(part, page.Revision)
			if len(events) > 0 {
				message.Revision = part[0].GetKv().GetModRevision() - 1
			}
			if err := send(message); err != nil {
				return err
			}
		}
	}
	return nil
}

func response(events []*queryv1.KVEvent, told int64) *conclavev1.WatchResponse {
	return &conclavev1.WatchResponse{Revision: told, Events: translate.Each(events, translate.KVEvent)}
}
