package inspect

import (
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/api/relays"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Outboxes returns what the relays of outboxes report. It reads only one page, because an application may
// have any number of its own keys with their prefix.
func (r *Reader) Outboxes() (all []relays.Outbox) {
	var page *queryv1.ListKeysResult
	for from := []byte(relays.Prefix); from != nil; {
		page = r.Ask(&queryv1.Query{Body: &queryv1.Query_ListKeys{ListKeys: &queryv1.ListKeys{
			Prefix: []byte(relays.Prefix), From: from, Contains: relays.Status, Limit: pageSize, ValueLimit: relays.MaxReportBytes,
		}}}).GetListKeys()
		for _, key := range page.GetKeys() {
			all = relays.Append(all, strings.ToValidUTF8(string(key.GetKv().GetKey()), "?"), key.GetKv().GetValue())
		}
		// The marks of a large replay must not hide the other outboxes.
		if from = nil; len(all) > 0 && strings.HasPrefix(string(page.GetNext()), all[len(all)-1].Key+relays.Replayed) {
			from = []byte(all[len(all)-1].Key + relays.Replayed + "~")
		}
	}
	r.MoreOutboxes = len(page.GetNext()) > 0
	if n := len(all); n > 0 && strings.HasPrefix(string(page.GetNext()), all[n-1].Key) {
		return all[:n-1] // its relays are on the next page
	}
	return all
}

// Outbox describes the outboxes of one or more databases.
type Outbox struct {
	Stopped, Relays, Backlog, Rejected int64
	Oldest                             time.Duration
}

// Plus returns the row for both.
func (a Outbox) Plus(b Outbox) Outbox {
	return Outbox{a.Stopped + b.Stopped, a.Relays + b.Relays, a.Backlog + b.Backlog, a.Rejected + b.Rejected, max(a.Oldest, b.Oldest)}
}

// outboxRows combines the databases whose relays have the same name.
func outboxRows(all []relays.Outbox) map[string]Outbox {
	rows := make(map[string]Outbox)
	for _, o := range all {
		rows[o.Name] = rows[o.Name].Plus(Outbox{count(o.Stopped()), o.Working, o.Backlog, o.Rejected, o.Oldest()})
	}
	return rows
}
