package recipes

import (
	"fmt"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Limits of what is kept per client. A client that acknowledges its answers
// (done_below) never comes near them.
const (
	dedupeIdle       Clock = 60 * 60 * 1000
	dedupeMaxResults       = 10_000
	dedupeMaxBytes         = 16 << 20
)

// Once applies a command, unless its request ID has been used before: then it returns
// the first answer (promise D5), or a refusal if that is no longer kept. Refusals by
// apply are kept too, except NO_SPACE. Call Once before the mark to which a refused
// command is rolled back.
func Once(tx Tx, cmd *logv1.Command, apply func() *logv1.Result) *logv1.Result {
	id := cmd.GetRequestId()
	late := checkStamp(tx, cmd)
	if late != nil && (id == nil || cmd.GetUser() == 0) { // whose answer it would be is not known
		return &logv1.Result{Refusal: late, Revision: int64(tx.Revision())}
	}
	if id == nil {
		return apply()
	}
	if id.GetClient() == "" || strings.IndexByte(id.GetClient(), 0) >= 0 || id.GetSequence() == 0 {
		return refusedResult(tx, logv1.Reason_REASON_INVALID_ARGUMENT, "a request id needs a client name and a sequence above 0")
	}
	c := openDedupeClient(tx, id.GetClient())
	if refusal := c.checkUser(); refusal != nil {
		return &logv1.Result{Refusal: refusal, Revision: int64(tx.Revision())}
	}
	c.forget(id.GetDoneBelow())
	result := c.recall(cmd, id.GetSequence())
	if result != nil {
		c.save()
		return result
	}
	if late != nil { // not kept: the request is not decided
		result = &logv1.Result{Refusal: late, Revision: int64(tx.Revision())}
	} else {
		var asked uint32
		if since(tx, format12) {
			asked = fingerprintOf(cmd) // before a rule can change the command
		}
		result = apply()
		result.Fingerprint = asked
		if result.GetRefusal().GetReason() != logv1.Reason_REASON_NO_SPACE { // a client in doubt resends until that ends
			withoutJobs(cmd, result, func() { c.keep(id.GetSequence(), result) })
		}
		result.Fingerprint = 0
	}
	c.save()
	return result
}

// recall returns the answer to a request that must not be applied, nil if it must.
func (c *dedupeClient) recall(cmd *logv1.Command, sequence uint64) *logv1.Result {
	if sequence < c.DoneBelow {
		return refusedResult(c.tx, logv1.Reason_REASON_STALE_REQUEST, fmt.Sprintf(
			"the client has said that it has the answers below sequence %d", c.DoneBelow))
	}
	if stored := c.find(sequence); stored != nil {
		return replay(c.tx, cmd, stored)
	}
	if c.Stored >= dedupeMaxResults || c.StoredBytes >= dedupeMaxBytes {
		return refusedResult(c.tx, logv1.Reason_REASON_TOO_MANY,
			"too many answers are kept for this client; it has to say which ones it has")
	}
	return nil
}

// FindRequest reports whether Once would answer a request ID without applying its command.
func FindRequest(r Reader, q *queryv1.FindRequest) (*queryv1.FindRequestResult, *logv1.Refusal) {
	var client storagev1.DedupeClientRecord
	if strings.IndexByte(q.GetClient(), 0) >= 0 || !load(r, dedupeClientKey(r, q.GetClient()), &client) {
		return &queryv1.FindRequestResult{}, nil
	}
	_, kept := keptIn(r.Get(dedupeGroupKey(r, q.GetClient(), q.GetSequence())), q.GetSequence()%dedupeGroup)
	return &queryv1.FindRequestResult{Decided: kept || q.GetSequence() < client.GetDoneBelow()}, nil
}

// storedResult returns the result with which Once would answer a retry by the same user, nil if there is none.
func storedResult(r Reader, cmd *logv1.Command) *logv1.Result {
	name, sequence := cmd.GetRequestId().GetClient(), cmd.GetRequestId().GetSequence()
	var client storagev1.DedupeClientRecord
	if strings.IndexByte(name, 0) >= 0 || !load(r, dedupeClientKey(r, name), &client) ||
		client.GetUser() != cmd.GetUser() || sequence < client.GetDoneBelow() {
		return nil
	}
	if stored := resultIn(r, r.Get(dedupeGroupKey(r, name, sequence)), name, sequence); stored != nil {
		return replay(r, cmd, stored)
	}
	return nil
}

// expireDedupeClient removes a client that sent no request for an hour.
func expireDedupeClient(tx Tx, name string) {
	c := openDedupeClient(tx, name)
	if !c.known {
		return
	}
	if idleAt := Clock(c.SeenMs) + dedupeIdle; idleAt > tx.Clock() {
		setColdTimer(tx, idleAt, timerDedupeClient, nameColumn(name))
		return
	}
	c.drop()
}

func refusedResult(r Reader, reason logv1.Reason, detail string) *logv1.Result {
	return &logv1.Result{
		Refusal:  &logv1.Refusal{Reason: reason, Detail: detail},
		Revision: int64(r.Revision()),
	}
}
