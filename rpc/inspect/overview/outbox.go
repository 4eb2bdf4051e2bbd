package overview

import (
	"strconv"

	"github.com/conclavehq/conclave/internal/api/relays"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect/sentence"
)

// OutboxFindings returns what needs attention in the outbox of one database.
func OutboxFindings(o relays.Outbox) (found []*conclavev1.Finding) {
	name, ref := strconv.Quote(o.Name), sentence.Ref(conclavev1.ResourceKind_RESOURCE_KIND_KEY, o.Key)
	switch {
	case o.Stopped():
		detail := sentence.New("Committed jobs wait in the database. Start a relay or, if the outbox is retired, run {}", sentence.Command("outbox forget", "", o.Name))
		if o.Failing > 0 {
			detail = sentence.New("It is running, but fails: {}", o.Error)
		}
		found = append(found, &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_RELAY_STOPPED, Critical: true, Resource: ref,
			Summary: sentence.New("The relay of outbox {} has stopped", name), Detail: detail,
		})
	case o.Oldest() > relays.BehindAfter:
		found = append(found, &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_RELAY_BEHIND, Resource: ref,
			Summary: sentence.New("The relay of outbox {} is behind", name),
			Detail: sentence.New("{} waiting, the oldest for at least {}; the relay's log names any queue that rejects jobs",
				sentence.Choose(o.Backlog, "row is", "rows are"), o.Oldest()),
		})
	}
	if o.Rejected > 0 {
		found = append(found, &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_REJECTED_ROWS, Critical: true, Resource: ref,
			Summary: sentence.New("The relay of outbox {} has rejected {}", name, sentence.Count(o.Rejected, "row")),
			Detail:  sentence.New("To see why: SELECT seq, queue, error FROM conclave_outbox WHERE error IS NOT NULL"),
		})
	}
	return found
}
