package core

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// OwnedKind is the kind of an item that a session owns. The numbers are on disk. A session that ends in one
// commit releases its holds in their order.
type OwnedKind byte

// OwnedType describes a kind of owned item. A wait has Drop, and every other item has Lose.
type OwnedType struct {
	Kind  OwnedKind
	Thing logv1.Thing // the type of the resource
	Role  Role
	Phase Phase
	// Called names an item for people. It is a format of its name, job, ID and kind of ordered wait.
	Called string
	// Read decodes the columns after the name. It is nil if the name is the only one that others need.
	Read func(columns []byte) OwnedColumns

	// Drop ends a wait without a grant, and Lose ends any other item of a session that has ended.
	Drop DropFunc
	Lose func(tx Tx, item OwnedItem, end SessionEnd)
	// Work estimates the work of ending an item, if that is more than one unit. See work.go.
	Work func(r Reader, item OwnedItem) int
	// Items returns the entries that one entry stands for, if it is a set.
	Items func(r Reader, item OwnedItem) [][]byte
	// Revision returns the last change of an item whose role is Registered.
	Revision func(r Reader, item OwnedItem) int64
	// Wants returns the resources of a wait that has a request number.
	Wants func(r Reader, item OwnedItem) []string

	// Lingers is set if an item keeps others out, and so outlasts a restore. Linger then extends the item's
	// own deadline, if it has one. See session_linger.go.
	Lingers bool
	Linger  func(tx Tx, item OwnedItem, leaseID int64, until Clock)
}

// DropFunc ends a wait without a grant. It does nothing if the wait has ended.
type DropFunc func(tx Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string)

// Role is what an owned item is to its session.
type Role byte

// The roles.
const (
	Granted    Role = iota + 1 // it is held under a token
	Waiting                    // it has a ticket
	Registered                 // it exists as long as the session, and has no token
	Broken                     // it is no grant any more, but others wait for its release
)

// Phase is when a session that ends in steps releases an item. Within a phase, the items follow the order
// of the catalog.
type Phase byte

// The phases.
const (
	// ExclusivePhase has the items that one session has alone.
	ExclusivePhase Phase = iota
	// SharedPhase has waits, each followed by the items that several sessions have of the same resource.
	// Handing one of those items on then does not have to skip the session's own waits.
	SharedPhase
	// BrokenPhase has the items whose role is Broken.
	BrokenPhase
)

// OwnedItem is an entry of the list of what a session owns.
type OwnedItem struct {
	*OwnedType
	Name string
	OwnedColumns
	// Columns are all encoded columns, from the name on.
	Columns []byte
}

// OwnedColumns are the columns that an owned item can have after its name.
type OwnedColumns struct {
	Ticket int64
	Job    uint64
	ID     string
	Ask    uint64 // the number of a request
	Slot   uint32
	Awaits WaitKind
}

// ReadTicket is OwnedType.Read for the columns of TicketColumns.
func ReadTicket(columns []byte) OwnedColumns { return OwnedColumns{Ticket: ColumnI64(columns)} }

// OwnedKey returns the key of an owned item. columns are the kind's encoded columns.
func OwnedKey(r Reader, leaseID int64, kind OwnedKind, columns []byte) []byte {
	key := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	return append(keys.U8(key, byte(kind)), columns...)
}

// Own lists an owned item under its session.
func Own(tx Tx, leaseID int64, kind OwnedKind, columns []byte) {
	tx.Set(OwnedKey(tx, leaseID, kind, columns), []byte{})
}

// Disown removes an owned item from its session's list.
func Disown(tx Tx, leaseID int64, kind OwnedKind, columns []byte) {
	tx.Delete(OwnedKey(tx, leaseID, kind, columns))
}

// ReadOwnedItem decodes an entry of a session's list.
func ReadOwnedItem(r Reader, entry []byte) OwnedItem {
	p := OwnedItem{OwnedType: r.Recipes().owned[entry[0]], Columns: entry[1:]}
	name, rest, err := keys.ReadName(p.Columns)
	if err != nil || p.OwnedType == nil {
		panic(fmt.Sprintf("recipes: owned item %x is malformed or of an unknown kind: %v", entry, err))
	}
	if p.Name = name; p.Read != nil {
		p.OwnedColumns = p.Read(rest)
	}
	return p
}

// Resource returns the type of the item's resource.
func (p OwnedItem) Resource(r Reader) logv1.Thing {
	if wait := r.Recipes().waits[p.Awaits]; wait != nil {
		return wait.Thing
	}
	return p.Thing
}

// Owns reports whether a session has an item of a kind whose columns begin with the given ones.
func Owns(r Reader, leaseID int64, kind OwnedKind, columns []byte) (found bool) {
	prefix := OwnedKey(r, leaseID, kind, columns)
	r.Scan(prefix, keys.After(prefix), func(_, _ []byte) bool {
		found = true
		return false
	})
	return found
}

// DescribeOwnedItem names an entry of a session's list for people, e.g. "mutex/invoice".
// A read must not panic about an entry of a newer program.
func DescribeOwnedItem(r Reader, entry []byte) string {
	if r.Recipes().owned[entry[0]] == nil {
		return fmt.Sprintf("unknown kind %d", entry[0])
	}
	p := ReadOwnedItem(r, entry)
	awaits := fmt.Sprintf("unknown kind %d", p.Awaits)
	if wait := r.Recipes().waits[p.Awaits]; wait != nil {
		awaits = wait.Called
	}
	return fmt.Sprintf(p.Called, p.Name, p.Job, p.ID, awaits)
}

// OwnedBy returns the list of what a lease owns, at most limit entries if limit is
// above 0. It has an entry for each member of a set.
func OwnedBy(r Reader, leaseID int64, limit int) [][]byte {
	prefix := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	var owned [][]byte
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		owned = append(owned, Itemized(r, key[len(prefix):])...)
		return limit <= 0 || len(owned) < limit
	})
	if limit > 0 {
		return owned[:min(len(owned), limit)]
	}
	return owned
}

// Itemized returns an entry of a session's list or, for a set, the entries that its members would have alone.
func Itemized(r Reader, entry []byte) [][]byte {
	if t := r.Recipes().owned[entry[0]]; t != nil && t.Items != nil {
		return t.Items(r, ReadOwnedItem(r, entry))
	}
	return [][]byte{entry}
}
