package election

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// How many candidates are read to find a position or a named candidate. Beyond it, a
// position is approximate.
const candidateSearch = 1000

// A candidate is a waiter in the queue of an election.
type candidate = core.Queued[*storagev1.CandidateRecord]

var candidates = core.WaitQueue[*storagev1.CandidateRecord]{
	Table:  keys.ElectionCandidate,
	Ranked: true,
	Wait:   ownedCandidacy,
	Bound:  timerCampaignWait,
	Blank:  func() *storagev1.CandidateRecord { return &storagev1.CandidateRecord{} },
	Until:  (*storagev1.CandidateRecord).GetUntilMs,
}

func electionKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Election), name)
}

// loadElection returns the record of an election. A name without a record is an
// election without a leader.
func loadElection(r core.Reader, name string) *storagev1.ElectionRecord {
	e := &storagev1.ElectionRecord{}
	core.Load(r, electionKey(r, name), e)
	return e
}

// saveElection writes the record of an election, or removes it if it is empty.
func saveElection(tx core.Tx, name string, e *storagev1.ElectionRecord) {
	if nobodyLeads(e) && e.Waiting == 0 && e.HandOverForgetMs == 0 && e.Pending == nil {
		tx.Delete(electionKey(tx, name))
		return
	}
	core.Save(tx, electionKey(tx, name), e)
}

func nobodyLeads(e *storagev1.ElectionRecord) bool { return e.LeaseId == 0 }

// CheckLeads rejects a term that is not the current one of an election.
func CheckLeads(r core.Reader, name string, term int64) *logv1.Refusal {
	return checkTerm(r, loadElection(r, name), term)
}

// dropCandidate ends a candidacy without a term. It does nothing if the candidacy has
// ended.
func dropCandidate(tx core.Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string) {
	if candidates.Drop(tx, name, ticket, outcome, detail) != nil {
		e := loadElection(tx, name)
		e.Waiting--
		saveElection(tx, name, e)
	}
}

// beginTerm makes a candidate the leader. The term is the command's revision.
func beginTerm(tx core.Tx, name string, e *storagev1.ElectionRecord, c *candidate) {
	e.LeaseId = c.Waiter.LeaseId
	e.Term = int64(tx.NextRevision())
	e.Value = c.Waiter.Value
	e.Card = core.GrantedCard(tx, c.Waiter.Card)
	e.Priority = c.Priority
	e.Ticket = c.Ticket
	e.ChangedRevision = e.Term
	e.TimeLimit = core.StartLimit(tx, c.Waiter.TimeLimitMs, timerTermLimit, core.NameColumn(name))
	core.Own(tx, e.LeaseId, ownedTerm, core.NameColumn(name))
}

// endTerm ends a term and makes next, if it is not nil, the leader in the same commit
// (promise R1).
func endTerm(tx core.Tx, name string, e *storagev1.ElectionRecord, next *candidate) {
	e.ChangedRevision = int64(tx.NextRevision())
	core.StopLimit(tx, e.TimeLimit, timerTermLimit, core.NameColumn(name))
	e.TimeLimit = nil
	core.EmitEnd(tx, termRecord(name, e), "resigned")
	core.Disown(tx, e.LeaseId, ownedTerm, core.NameColumn(name))
	core.RetireTicket(tx, e.Ticket)
	e.LeaseId, e.Term, e.Value, e.Card, e.Priority, e.Ticket = 0, 0, nil, nil, 0, 0

	if next != nil {
		elect(tx, name, e, next)
	}
	saveElection(tx, name, e)
	emitElection(tx, name, e)
}

// elect makes a waiting candidate the leader.
func elect(tx core.Tx, name string, e *storagev1.ElectionRecord, c *candidate) {
	candidates.Remove(tx, name, c)
	e.Waiting--
	beginTerm(tx, name, e, c)
	core.CloseTicket(tx, c.Ticket, &storagev1.TicketRecord{
		Outcome: logv1.TicketOutcome_TICKET_OUTCOME_GRANTED,
		Token:   e.Term,
	})
}

// loseTerm ends the term of a session that ends.
func loseTerm(tx core.Tx, p core.OwnedItem, end core.SessionEnd) {
	e := loadElection(tx, p.Name)
	if e.LeaseId != end.LeaseID {
		panic(fmt.Sprintf("recipes: lease %d owns the term of election %q, which lease %d leads", end.LeaseID, p.Name, e.LeaseId))
	}
	emitLostTerm(tx, p.Name, e, end.Cause, end.Reason(), "")
	endTerm(tx, p.Name, e, firstCandidate(tx, p.Name, e))
}

// successor returns the next leader: the first candidate with the identity to, or the
// first of all if to is empty; nil if there are no candidates.
func successor(r core.Reader, name string, e *storagev1.ElectionRecord, to string) (*candidate, *logv1.Refusal) {
	if to == "" {
		return firstCandidate(r, name, e), nil
	}
	found := candidatesCalled(r, name, to, 1)
	if found == nil {
		return nil, core.Refuse(logv1.Reason_REASON_CANDIDATE_NOT_FOUND, "no candidate is called %q", to)
	}
	return found[0], nil
}

// candidatesCalled returns the first candidates with an identity, up to limit.
func candidatesCalled(r core.Reader, name, identity string, limit int) (found []*candidate) {
	left := candidateSearch
	candidates.Scan(r, name, func(c *candidate) bool {
		if c.Waiter.Card.GetIdentity() == identity && core.LeaseAlive(r, c.Waiter.LeaseId) {
			found = append(found, c)
		}
		left--
		return len(found) < limit && left > 0
	})
	return found
}

// firstCandidate returns the first candidate whose session is alive, nil if there is
// none.
func firstCandidate(r core.Reader, name string, e *storagev1.ElectionRecord) *candidate {
	if e.Waiting == 0 {
		return nil
	}
	return candidates.First(r, name)
}

// candidatePosition returns a new candidate's position. The position of the last candidate is
// the number of candidates. Otherwise it counts the candidates ahead, up to candidateSearch.
func candidatePosition(r core.Reader, name string, e *storagev1.ElectionRecord, c *candidate) int64 {
	prefix, own := candidates.Prefix(r, name), candidates.Key(r, name, c.Priority, c.Ticket)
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

// releaseTermEarly is ReleaseEarly for the term of an election without candidates.
func releaseTermEarly(tx core.Tx, name string, e *storagev1.ElectionRecord) bool {
	return e.LeaseId != 0 && core.SessionEnding(tx, e.LeaseId) && firstCandidate(tx, name, e) == nil &&
		core.ReleaseEarly(tx, e.LeaseId, ownedTerm, core.NameColumn(name))
}
