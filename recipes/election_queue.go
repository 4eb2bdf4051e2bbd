package recipes

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// How many candidates are read to find a position or a named candidate. Beyond it, a
// position is approximate.
const candidateSearch = 1000

// A candidate is a waiter in the queue of an election.
type candidate = queued[*storagev1.CandidateRecord]

var candidates = waitQueue[*storagev1.CandidateRecord]{
	table:  keys.ElectionCandidate,
	ranked: true,
	wait:   ownedCandidacy,
	bound:  timerCampaignWait,
	blank:  func() *storagev1.CandidateRecord { return &storagev1.CandidateRecord{} },
	until:  (*storagev1.CandidateRecord).GetUntilMs,
}

func electionKey(r Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Election), name)
}

// loadElection returns the record of an election. A name without a record is an
// election without a leader.
func loadElection(r Reader, name string) *storagev1.ElectionRecord {
	e := &storagev1.ElectionRecord{}
	load(r, electionKey(r, name), e)
	return e
}

// saveElection writes the record of an election, or removes it if it is empty.
func saveElection(tx Tx, name string, e *storagev1.ElectionRecord) {
	if nobodyLeads(e) && e.Waiting == 0 && e.HandOverForgetMs == 0 && e.Pending == nil {
		tx.Delete(electionKey(tx, name))
		return
	}
	save(tx, electionKey(tx, name), e)
}

func nobodyLeads(e *storagev1.ElectionRecord) bool { return e.LeaseId == 0 }

// electionTermIs reports whether a term is the current one. It implements the guard
// leads(election, term) of transactions (promise R3).
func electionTermIs(r Reader, name string, term int64) bool {
	return checkTerm(r, loadElection(r, name), term) == nil
}

// dropCandidate ends a candidacy without a term. It does nothing if the candidacy has
// ended.
func dropCandidate(tx Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string) {
	if candidates.drop(tx, name, ticket, outcome, detail) != nil {
		e := loadElection(tx, name)
		e.Waiting--
		saveElection(tx, name, e)
	}
}

// beginTerm makes a candidate the leader. The term is the command's revision.
func beginTerm(tx Tx, name string, e *storagev1.ElectionRecord, c *candidate) {
	e.LeaseId = c.waiter.LeaseId
	e.Term = int64(tx.NextRevision())
	e.Value = c.waiter.Value
	e.Card = stamped(tx, c.waiter.Card)
	e.Priority = c.priority
	e.Ticket = c.ticket
	e.ChangedRevision = e.Term
	own(tx, e.LeaseId, ownedTerm, nameColumn(name))
}

// endTerm ends a term and makes next, if it is not nil, the leader in the same commit
// (promise R1).
func endTerm(tx Tx, name string, e *storagev1.ElectionRecord, next *candidate) {
	e.ChangedRevision = int64(tx.NextRevision())
	disown(tx, e.LeaseId, ownedTerm, nameColumn(name))
	retireTicket(tx, e.Ticket)
	e.LeaseId, e.Term, e.Value, e.Card, e.Priority, e.Ticket = 0, 0, nil, nil, 0, 0

	if next != nil {
		elect(tx, name, e, next)
	}
	saveElection(tx, name, e)
	emitElection(tx, name, e)
}

// elect makes a waiting candidate the leader.
func elect(tx Tx, name string, e *storagev1.ElectionRecord, c *candidate) {
	candidates.remove(tx, name, c)
	e.Waiting--
	beginTerm(tx, name, e, c)
	closeTicket(tx, c.ticket, &storagev1.TicketRecord{
		Outcome: logv1.TicketOutcome_TICKET_OUTCOME_GRANTED,
		Token:   e.Term,
	})
}

// loseTerm ends the term of a session that ends.
func loseTerm(tx Tx, p ownedItem, end sessionEnd) {
	e := loadElection(tx, p.name)
	if e.LeaseId != end.leaseID {
		panic(fmt.Sprintf("recipes: lease %d owns the term of election %q, which lease %d leads", end.leaseID, p.name, e.LeaseId))
	}
	emitLostTerm(tx, p.name, e, end.cause, end.reason(), "")
	endTerm(tx, p.name, e, firstCandidate(tx, p.name, e))
}

// successor returns the next leader: the first candidate with the identity to, or the
// first of all if to is empty; nil if there are no candidates.
func successor(r Reader, name string, e *storagev1.ElectionRecord, to string) (*candidate, *logv1.Refusal) {
	if to == "" {
		return firstCandidate(r, name, e), nil
	}
	found := candidatesCalled(r, name, to, 1)
	if found == nil {
		return nil, refuse(logv1.Reason_REASON_CANDIDATE_NOT_FOUND, "no candidate is called %q", to)
	}
	return found[0], nil
}

// candidatesCalled returns the first candidates with an identity, up to limit.
func candidatesCalled(r Reader, name, identity string, limit int) (found []*candidate) {
	left := candidateSearch
	candidates.scan(r, name, func(c *candidate) bool {
		if c.waiter.Card.GetIdentity() == identity && leaseExists(r, c.waiter.LeaseId) {
			found = append(found, c)
		}
		left--
		return len(found) < limit && left > 0
	})
	return found
}

// firstCandidate returns the first candidate whose session is alive, nil if there is
// none.
func firstCandidate(r Reader, name string, e *storagev1.ElectionRecord) *candidate {
	if e.Waiting == 0 {
		return nil
	}
	return candidates.first(r, name)
}

// candidatePosition returns a new candidate's position. For the last one, that is
// the number of candidates. Otherwise it counts those ahead, up to candidateSearch.
func candidatePosition(r Reader, name string, e *storagev1.ElectionRecord, c *candidate) int64 {
	prefix, own := candidates.prefix(r, name), candidates.key(r, name, c.priority, c.ticket)
	behind := false
	r.Scan(keys.After(own), keys.After(prefix), func(_, _ []byte) bool {
		behind = true
		return false
	})
	if !behind {
		return e.Waiting
	}
	position := int64(1)
	r.Scan(prefix, own, func(_, _ []byte) bool {
		position++
		return position < candidateSearch
	})
	return position
}
