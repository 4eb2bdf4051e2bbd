package core

import (
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// The stored result of a request that may wait also has its subject. So its ID is enough to find its wait or its
// grant: to cancel it (promise R12), and to tell a retry that the grant has ended.

// RequestType describes the commands of a recipe that CancelRequest can undo.
type RequestType struct {
	Thing logv1.Thing
	// Subject returns what a command is about, or nil for any other command. It runs before the command.
	Subject func(r Reader, cmd *logv1.Command) *logv1.Subject
	// Outcome returns the ticket in a result, or the token and the slots of what it grants.
	Outcome func(result *logv1.Result) (ticket, token int64, slots []uint32)
	// Holds is set if such a token stands for a grant of each name, which Recipe.HeldToken finds.
	Holds bool
	// Undo ends the wait of a request, or gives up what remains of its grant.
	Undo func(tx Tx, request Request)
}

// Request is a request that has taken effect, with the current state of its wait.
type Request struct {
	*logv1.Subject
	Result *logv1.Result
	// Ticket is 0 if it did not have to wait, and Waiting is set while it does.
	Ticket  int64
	Waiting bool
	// Token and Slots are those of its grant. Token is 0 if it got none, or if its ticket is forgotten.
	Token int64
	Slots []uint32
}

// About returns the subject of a session's request for one name.
func About(name string, leaseID int64) *logv1.Subject {
	return &logv1.Subject{Names: []string{name}, LeaseId: leaseID}
}

// Name returns the first name of the request.
func (q Request) Name() string { return q.Names[0] }

// Slot returns the slot that the request was granted of its name with the index i.
func (q Request) Slot(i int) uint32 {
	if i < len(q.Slots) {
		return q.Slots[i]
	}
	return 0
}

// subjectOf returns the subject of a command, nil if it cannot be undone.
func subjectOf(r Reader, cmd *logv1.Command) *logv1.Subject {
	for _, recipe := range r.Recipes().cancelable {
		if subject := recipe.Requests.Subject(r, cmd); subject != nil {
			subject.Thing = recipe.Requests.Thing
			return subject
		}
	}
	return nil
}

// requestOf returns the request of a stored result that has a subject, and its recipe.
func requestOf(r Reader, stored *logv1.Result) (Request, *Recipe) {
	all := r.Recipes().cancelable
	recipe := all[slices.IndexFunc(all, func(recipe *Recipe) bool { return recipe.Requests.Thing == stored.Subject.Thing })]
	q := Request{Subject: stored.Subject, Result: stored}
	q.Ticket, q.Token, q.Slots = recipe.Requests.Outcome(stored)
	if ticket := new(storagev1.TicketRecord); q.Ticket != 0 && Load(r, TicketKey(r, q.Ticket), ticket) {
		q.Waiting, q.Token, q.Slots = ticket.Outcome == logv1.TicketOutcome_TICKET_OUTCOME_WAITING, ticket.Token, ticket.Slots
	}
	return q, recipe
}

// standing reports what has become of the request of a stored result. It is open while it waits or has any of its
// grant, and lost once a part of that has ended.
func standing(r Reader, stored *logv1.Result) (open, lost bool) {
	if stored.Subject == nil {
		return false, false
	}
	q, recipe := requestOf(r, stored)
	if q.Token == 0 || !recipe.Requests.Holds {
		return q.Waiting, false
	}
	for i, name := range q.Names {
		held := recipe.HeldToken(r, q.LeaseId, &queryv1.Grant{Name: name, Token: q.Token, Slot: q.Slot(i)}) == q.Token
		open, lost = open || held, lost || !held
	}
	return open, lost || SessionEnding(r, q.LeaseId)
}

// hasOpenRequest reports whether a request for which the client may still ask is open. A session can outlast an hour
// without contact. If the result were gone then, a retry would join the wait queue again, and nobody would know of the first grant.
func (c *dedupeClient) hasOpenRequest() (open bool) {
	c.tx.Scan(c.groupKey(c.DoneBelow), keys.After(c.resultsPrefix()), func(key, record []byte) bool {
		for rest := record; len(rest) > 0 && !open; {
			var kept keptResult
			kept, rest = nextKept(rest)
			if sequence := firstSequence(key) + kept.slot; sequence >= c.DoneBelow {
				open, _ = standing(c.tx, decodeResult(c.name, sequence, resultIn(c.tx, record, c.name, sequence)))
			}
		}
		return !open
	})
	return open
}

// CancelRequest undoes a request if it has been applied, and stores a rejection as its result, which a late copy of the
// request gets. A request that was rejected keeps its result.
func CancelRequest(tx Tx, client string, sequence uint64) *logv1.Refusal {
	if refusal := checkRequestID(client, sequence); refusal != nil {
		return refusal
	}
	c := openDedupeClient(tx, client)
	if refusal := c.checkUser(); refusal != nil {
		return refusal
	}
	encoded, refusal := c.lookUp(sequence)
	if refusal != nil {
		return refusal
	}
	if encoded != nil {
		stored := decodeResult(client, sequence, encoded)
		if stored.Refusal != nil {
			return nil
		}
		if stored.Subject == nil {
			return Refuse(logv1.Reason_REASON_WRONG_STATE, "the request has taken effect, and cannot be undone")
		}
		if q, recipe := requestOf(tx, stored); !SessionEnding(tx, q.LeaseId) { // otherwise the session's end does the same
			recipe.Requests.Undo(tx, q)
		}
		c.remove(sequence)
	}
	c.keep(sequence, RefusedResult(tx, logv1.Reason_REASON_CANCELED, ""))
	c.save()
	return nil
}

// OwnsClient reports whether a user has sent requests under a client's name.
func OwnsClient(r Reader, user uint64, client string) bool {
	var record storagev1.DedupeClientRecord
	return user != 0 && strings.IndexByte(client, 0) < 0 && Load(r, dedupeClientKey(r, client), &record) && record.GetUser() == user
}
