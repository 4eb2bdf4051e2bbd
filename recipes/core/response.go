package core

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
	if refusal := checkRequestID(id.GetClient(), id.GetSequence()); refusal != nil {
		return &logv1.Result{Refusal: refusal, Revision: int64(tx.Revision())}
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
		if Since(tx, format12) {
			asked = fingerprintOf(cmd) // before a rule can change the command
		}
		var subject *logv1.Subject
		if Since(tx, Format18) {
			subject = subjectOf(tx, cmd)
		}
		result = apply()
		if result.Fingerprint = asked; result.Refusal == nil {
			result.Subject = subject
		}
		if result.GetRefusal().GetReason() != logv1.Reason_REASON_NO_SPACE { // a client in doubt resends until that ends
			c.keepShort(cmd, result, tx.Recipes().shorten)
		}
		result.Fingerprint, result.Subject = 0, nil
	}
	c.save()
	return result
}

func checkRequestID(client string, sequence uint64) *logv1.Refusal {
	if client == "" || strings.IndexByte(client, 0) >= 0 || sequence == 0 {
		return Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a request id needs a client name and a sequence above 0")
	}
	return nil
}

// keepShort stores a result without the parts that the recipes can read again.
func (c *dedupeClient) keepShort(cmd *logv1.Command, result *logv1.Result, shorten []func(*logv1.Command, *logv1.Result) func()) {
	if len(shorten) == 0 {
		c.keep(cmd.GetRequestId().GetSequence(), result)
		return
	}
	undo := shorten[0](cmd, result)
	if c.keepShort(cmd, result, shorten[1:]); undo != nil {
		undo()
	}
}

// recall returns the answer to a request that must not be applied, nil if it must.
func (c *dedupeClient) recall(cmd *logv1.Command, sequence uint64) *logv1.Result {
	stored, refusal := c.lookUp(sequence)
	if stored != nil {
		return replay(c.tx, cmd, stored)
	}
	if refusal != nil {
		return &logv1.Result{Refusal: refusal, Revision: int64(c.tx.Revision())}
	}
	return nil
}

// lookUp returns the encoded result of a sequence. If there is none, it returns a rejection unless one can be stored.
func (c *dedupeClient) lookUp(sequence uint64) ([]byte, *logv1.Refusal) {
	if sequence < c.DoneBelow {
		return nil, Refuse(logv1.Reason_REASON_STALE_REQUEST, "the client has said that it has the answers below sequence %d", c.DoneBelow)
	}
	if stored := c.find(sequence); stored != nil {
		return stored, nil
	}
	if c.Stored >= dedupeMaxResults || c.StoredBytes >= dedupeMaxBytes {
		return nil, Refuse(logv1.Reason_REASON_TOO_MANY, "too many answers are kept for this client; it has to say which ones it has")
	}
	return nil, nil
}

// FindRequest reports whether Once would answer a request ID without applying its command.
func FindRequest(r Reader, q *queryv1.FindRequest) (*queryv1.FindRequestResult, *logv1.Refusal) {
	var client storagev1.DedupeClientRecord
	if strings.IndexByte(q.GetClient(), 0) >= 0 || !Load(r, dedupeClientKey(r, q.GetClient()), &client) {
		return &queryv1.FindRequestResult{}, nil
	}
	_, kept := keptIn(r.Get(dedupeGroupKey(r, q.GetClient(), q.GetSequence())), q.GetSequence()%dedupeGroup)
	return &queryv1.FindRequestResult{Decided: kept || q.GetSequence() < client.GetDoneBelow()}, nil
}

// StoredResult returns the result with which Once would answer a retry by the same user, nil if there is none.
func StoredResult(r Reader, cmd *logv1.Command) *logv1.Result {
	name, sequence := cmd.GetRequestId().GetClient(), cmd.GetRequestId().GetSequence()
	var client storagev1.DedupeClientRecord
	if strings.IndexByte(name, 0) >= 0 || !Load(r, dedupeClientKey(r, name), &client) ||
		client.GetUser() != cmd.GetUser() || sequence < client.GetDoneBelow() {
		return nil
	}
	if stored := resultIn(r, r.Get(dedupeGroupKey(r, name, sequence)), name, sequence); stored != nil {
		return replay(r, cmd, stored)
	}
	return nil
}

// expireDedupeClient removes a client that sent no request for an hour, and has none that is open.
func expireDedupeClient(tx Tx, timer DueTimer) (work int) {
	c := openDedupeClient(tx, ReadName(timer.Columns))
	work = 1 + int(c.Stored)/RecordsPerUnit
	switch idleAt := Clock(c.SeenMs) + dedupeIdle; {
	case !c.known:
	case idleAt > tx.Clock():
		SetColdTimer(tx, idleAt, timerDedupeClient, NameColumn(c.name))
	case c.hasOpenRequest(): // only results from format 18 have a subject
		SetColdTimer(tx, tx.Clock()+dedupeIdle, timerDedupeClient, NameColumn(c.name))
	default:
		c.drop()
	}
	return work
}

// RefusedResult returns a result that has only a rejection.
func RefusedResult(r Reader, reason logv1.Reason, detail string) *logv1.Result {
	return &logv1.Result{
		Refusal:  &logv1.Refusal{Reason: reason, Detail: detail},
		Revision: int64(r.Revision()),
	}
}

// replay decodes a kept result and lets the recipes complete it.
func replay(r Reader, cmd *logv1.Command, stored []byte) *logv1.Result {
	result := decodeResult(cmd.GetRequestId().GetClient(), cmd.GetRequestId().GetSequence(), stored)
	if !answers(result, cmd) {
		return RefusedResult(r, logv1.Reason_REASON_INVALID_ARGUMENT,
			"this request id was used for a request of another kind; number new requests upwards")
	}
	if result.Fingerprint != 0 && result.Fingerprint != fingerprintOf(cmd) {
		return RefusedResult(r, logv1.Reason_REASON_INVALID_ARGUMENT,
			"this request ID was used for a different request; use a new sequence for each request")
	}
	_, result.Lost = standing(r, result)
	result.Replayed, result.Fingerprint, result.Subject = true, 0, nil
	for _, recipe := range r.Recipes().All {
		if recipe.Replay != nil {
			recipe.Replay(r, cmd, result)
		}
	}
	return result
}

func decodeResult(client string, sequence uint64, stored []byte) *logv1.Result {
	result := &logv1.Result{}
	if err := result.UnmarshalVT(stored); err != nil {
		panic(fmt.Sprintf("recipes: kept result of request %d of %q does not decode: %v", sequence, client, err))
	}
	return result
}

// answers reports whether a result matches the kind of a command: both have the same
// field number. A refusal matches every command.
func answers(result *logv1.Result, cmd *logv1.Command) bool {
	given, asked := result.ProtoReflect(), cmd.ProtoReflect()
	body := given.WhichOneof(given.Descriptor().Oneofs().ByName("body"))
	if body == nil {
		return true
	}
	kind := asked.WhichOneof(asked.Descriptor().Oneofs().ByName("body"))
	return kind != nil && kind.Number() == body.Number()
}
