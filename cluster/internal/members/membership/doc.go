// Package membership adds, removes, promotes, updates and replaces members.
//
// A change is one command to the node table (changes.go), after checks that the cluster keeps its
// quorum (checks.go). The leader of the system shard then changes the Raft membership of each
// shard, one replica at a time, until it matches the table (reconcile.go). So a change survives the
// node that accepted it. With placement, this applies to the system shard alone.
//
//	           registers                      replaced
//	(unknown) ──────────▶ member, generation g ──────▶ awaited, generation g+1
//	                             ▲                          │
//	                             └── new directory joins ───┘
//
// It may import api, replica, catalog, peers, locator, reader, router and leadership. Its one long-lived goroutine is
// the caller of Controller.Run.
package membership
