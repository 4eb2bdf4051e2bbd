// Package transfer imports keys from another store with their revisions, versions and leases, and exports them. Clients
// can then continue with the revisions of that store.
//
//	      first part             last part
//	NONE ───────────▶ COPYING ─────────────▶ FOLLOWING ──┐ later revisions
//	                   ▲  │ next part            ▲       │
//	                   └──┘                      └───────┘
//
// One record in the table Meta has the source, the revision, and where the copy continues (copy.go). After the copy,
// each revision of the source is applied under its own number (follow.go). Its leases are kept alive meanwhile (leases.go).
//
// An import is rejected if the namespace has changed since the last one, or if a change does not follow from the keys
// that are here. Continuing would mix two histories.
package transfer
