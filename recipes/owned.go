package recipes

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/api/leases"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// ownedKind is the kind of an owned item. The numbers are on disk, and define the order
// in which holds are released when a session ends: locks first.
type ownedKind byte

const (
	ownedMutex       ownedKind = 1
	ownedTerm        ownedKind = 2
	ownedClaim       ownedKind = 3
	ownedMutexWait   ownedKind = 4
	ownedCandidacy   ownedKind = 5
	ownedQueueWait   ownedKind = 6
	ownedInstance    ownedKind = 7
	ownedShare       ownedKind = 8
	ownedAsk         ownedKind = 9
	ownedBrokenMutex ownedKind = 10
	ownedBrokenShare ownedKind = 11
	ownedBrokenTerm  ownedKind = 12
	ownedClaimSet    ownedKind = 13
	ownedWait        ownedKind = 28
	ownedParty       ownedKind = 29
	ownedMember      ownedKind = 30
)

// ownedKinds has, for each kind, the column after the name in its key, its format for
// people, and what to do when its session ends: waits are dropped, everything else is
// lost.
var ownedKinds = [...]struct {
	column ownedColumn
	called string // a format of name, job, id and kind of wait
	drop   func(tx Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string)
	lose   func(tx Tx, p ownedItem, end sessionEnd)
	grant  logv1.Thing // the resource type, if the owned item is a grant
	broken bool        // it is no grant any more, but others wait for its release
}{
	ownedMutex:     {called: "mutex/%[1]s", lose: loseMutex, grant: logv1.Thing_THING_MUTEX},
	ownedTerm:      {called: "election/%[1]s", lose: loseTerm, grant: logv1.Thing_THING_ELECTION},
	ownedClaim:     {column: jobColumn, called: "queue/%[1]s/job/%[2]d", lose: loseClaim, grant: logv1.Thing_THING_QUEUE},
	ownedClaimSet:  {column: claimSetColumns, called: "jobs of queue/%[1]s", lose: loseClaimSet, grant: logv1.Thing_THING_QUEUE},
	ownedMutexWait: {column: ticketColumn, called: "waits for mutex/%[1]s", drop: dropMutexWaiter},
	ownedCandidacy: {column: ticketColumn, called: "waits for election/%[1]s", drop: dropCandidate},
	ownedQueueWait: {column: ticketColumn, called: "waits for queue/%[1]s", drop: dropQueueWaiter},
	ownedWait:      {column: waitKindColumn, called: "waits for %[4]s/%[1]s", drop: dropOrderedWait},
	ownedParty:     {column: ticketColumn, called: "barrier/%[1]s", lose: loseParty, grant: logv1.Thing_THING_BARRIER},
	ownedInstance:  {column: idColumn, called: "service/%[1]s/%[3]s", lose: loseInstance},
	ownedMember:    {called: "member of partitions/%[1]s", lose: loseMembership, grant: logv1.Thing_THING_PARTITION},
	ownedShare:     {column: askColumn, called: "shares mutex/%[1]s", lose: loseShare, grant: logv1.Thing_THING_MUTEX},
	ownedAsk:       {column: askColumn, called: "waits for mutex/%[1]s", drop: dropMutexWaiter},

	ownedBrokenMutex: {called: "has not released the broken mutex/%[1]s", lose: loseBrokenMutex, broken: true},
	ownedBrokenShare: {column: askColumn, called: "has not released the broken mutex/%[1]s", lose: loseBrokenShare, broken: true},
	ownedBrokenTerm:  {called: "has not resigned from election/%[1]s", lose: loseBrokenTerm, broken: true},
}

// ownedColumn is the column after the name in the key of an owned item.
type ownedColumn byte

const (
	noColumn ownedColumn = iota
	ticketColumn
	jobColumn
	idColumn
	askColumn      // the number of a request, and a ticket or a slot
	waitKindColumn // the ticket, and the kind of the wait
	claimSetColumns
)

// A ownedItem is an entry of the list of what a session owns.
type ownedItem struct {
	kind   ownedKind
	name   string
	ticket int64
	job    uint64
	id     string
	ask    uint64
	slot   uint32
	awaits waitKind
	// columns are those of a claim set.
	columns []byte
}

// sessionEnd describes how a session ended.
type sessionEnd struct {
	leaseID int64
	cause   string // causeExpired or causeClosed
	clean   bool   // without lock-delays

	disconnected bool // it expired while its presence streams were closed
}

// reason returns the reason in the events of the session's losses.
func (end sessionEnd) reason() string {
	if end.disconnected {
		return leases.Disconnected
	}
	return ""
}

// The causes of a session's end.
const (
	causeExpired = "session expired"
	causeClosed  = "session closed"
)

// ownedKey returns the key of an owned item. columns are the kind's encoded columns.
func ownedKey(r Reader, leaseID int64, kind ownedKind, columns []byte) []byte {
	key := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	return append(keys.U8(key, byte(kind)), columns...)
}

// own lists an owned item under its session.
func own(tx Tx, leaseID int64, kind ownedKind, columns []byte) {
	tx.Set(ownedKey(tx, leaseID, kind, columns), []byte{})
}

// disown removes an owned item from its session's list.
func disown(tx Tx, leaseID int64, kind ownedKind, columns []byte) {
	tx.Delete(ownedKey(tx, leaseID, kind, columns))
}

// nameColumn encodes the column of an ownedMutex, ownedTerm and the like.
func nameColumn(name string) []byte { return keys.Name(nil, name) }

// ticketColumns encodes the columns of a wait.
func ticketColumns(name string, ticket int64) []byte {
	return keys.I64(keys.Name(nil, name), ticket)
}

// jobColumns encodes the columns of a claim.
func jobColumns(queue string, jobID uint64) []byte {
	return keys.U64(keys.Name(nil, queue), jobID)
}

// instanceColumns encodes the columns of a registered instance.
func instanceColumns(service, id string) []byte {
	return keys.Name(keys.Name(nil, service), id)
}

// askColumns encodes the columns of what a request for several mutexes has: a wait, by its
// ticket, or a share, by its slot.
func askColumns(name string, ask uint64, number int64) []byte {
	return keys.I64(keys.U64(keys.Name(nil, name), ask), number)
}

// readOwnedItem decodes an entry of a session's list.
func readOwnedItem(entry []byte) ownedItem {
	p := ownedItem{kind: ownedKind(entry[0])}
	if !p.kind.known() {
		panic(fmt.Sprintf("recipes: owned item %x is of an unknown kind", entry))
	}
	name, rest, err := keys.ReadName(entry[1:])
	if p.name = name; err == nil {
		switch ownedKinds[p.kind].column {
		case noColumn:
		case ticketColumn:
			p.ticket, _, err = keys.ReadI64(rest)
		case jobColumn:
			p.job, _, err = keys.ReadU64(rest)
		case claimSetColumns:
			p.columns = entry[1:]
		case idColumn:
			p.id, _, err = keys.ReadName(rest)
		case askColumn:
			if p.ask, rest, err = keys.ReadU64(rest); err == nil {
				p.ticket, _, err = keys.ReadI64(rest)
				p.slot = uint32(p.ticket)
			}
		case waitKindColumn:
			if p.ticket, rest, err = keys.ReadI64(rest); err == nil {
				p.awaits = waitKind(rest[0])
			}
		}
	}
	if err != nil {
		panic(fmt.Sprintf("recipes: owned item %x: %v", entry, err))
	}
	return p
}

func (k ownedKind) known() bool {
	return int(k) < len(ownedKinds) && ownedKinds[k].called != ""
}

// describeOwnedItem names an entry of a session's list for people, e.g. "mutex/invoice".
// A read must not panic about an entry of a newer program.
func describeOwnedItem(entry []byte) string {
	kind := ownedKind(entry[0])
	if !kind.known() {
		return fmt.Sprintf("unknown kind %d", kind)
	}
	p := readOwnedItem(entry)
	return fmt.Sprintf(ownedKinds[kind].called, p.name, p.job, p.id, p.awaits)
}

// ownedBy returns the list of what a lease owns, at most limit entries if limit is
// above 0. It has an entry for each job of a claim set.
func ownedBy(r Reader, leaseID int64, limit int) [][]byte {
	prefix := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	var owned [][]byte
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		owned = append(owned, itemized(r, key[len(prefix):])...)
		return limit <= 0 || len(owned) < limit
	})
	if limit > 0 {
		return owned[:min(len(owned), limit)]
	}
	return owned
}

// releaseOwned releases everything that a session owns and returns the number of
// owned items. The session's waits end first, then its holds, in the order of their
// kinds.
func releaseOwned(tx Tx, end sessionEnd) int64 {
	waits := dropWaits(tx, end.leaseID, end.cause)
	holds := ownedBy(tx, end.leaseID, 0)
	for _, entry := range holds {
		p := readOwnedItem(entry)
		disown(tx, end.leaseID, p.kind, entry[1:])
		ownedKinds[p.kind].lose(tx, p, end)
	}
	return waits + int64(len(holds))
}

// dropWaits ends every wait of a session and returns how many there were.
func dropWaits(tx Tx, leaseID int64, cause string) (dropped int64) {
	for _, entry := range ownedBy(tx, leaseID, 0) {
		p := readOwnedItem(entry)
		if drop := ownedKinds[p.kind].drop; drop != nil {
			disown(tx, leaseID, p.kind, entry[1:])
			drop(tx, p.name, p.ticket, logv1.TicketOutcome_TICKET_OUTCOME_SESSION_LOST, cause)
			dropped++
		}
	}
	return dropped
}
