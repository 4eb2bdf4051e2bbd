package feed_test

import (
	"testing"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

func TestWillSeeEnd(t *testing.T) {
	f := feed.New(0)
	check := func(when string, namespace uint32, ticket int64, created uint64, want bool) {
		t.Helper()
		sub := f.Subscribe(feed.Ticket(namespace, ticket))
		defer sub.Close()
		if got := sub.WillSeeEnd(ticket, created); got != want {
			t.Errorf("%s: got %t for ticket %d of namespace %d", when, got, ticket, namespace)
		}
	}
	f.Reset(nil, 10)
	check("created before the feed began", 1, 5, 10, false)
	f.Publish([]*queryv1.Event{{NamespaceId: 1, Body: &queryv1.Event_Ticket{Ticket: &queryv1.TicketEvent{Ticket: 7}}}}, nil, 12)
	check("ended", 1, 7, 11, false)
	check("may have ended", 1, 6, 11, false)
	check("later", 1, 8, 11, true)
	check("in another namespace", 2, 7, 11, true)
	f.ResetNamespace(1)
	check("its namespace was dropped", 1, 8, 11, false)
	f.Reset(nil, 20)
	check("a snapshot may have its end", 1, 9, 15, false)
}
