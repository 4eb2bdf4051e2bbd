// Package migrate moves keys from another store into a namespace: first a copy at one
// revision, then the later changes, and finally a comparison of both sides.
//
//	                    somebody writes here: fails
//	                            ▲
//	begin ──▶ copying ──▶ following ──▶ comparing ──▶ letting go
//	  │          ▲            │                        leases end by themselves
//	  │          └────────────┘                        from now on
//	  │       the later changes are compacted
//	  └────────────────────────▶
//	   copied by an earlier run
//
// It can be run again after any interruption, and then continues or replaces what it has
// done: a namespace remembers from where, and up to which revision, it was imported.
//
// # Leases
//
// While the owners of the leases use the other store, nobody renews them here. So they are
// held: their deadlines are Hold later than their TTL, and are extended in time. At the
// end each lease gets its own full TTL. If this program is killed, it must be run again
// within Hold; after that, the leases end together with their keys.
package migrate
