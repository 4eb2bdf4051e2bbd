// Package partition divides a fixed number of partitions among the members of a group. docs/promises.md has the
// guarantees.
//
//	         divide            the member's quota shrinks
//	FREE ───────────▶ OWNED ──────────────────────────────▶ SURPLUS
//	  ▲                 │ the member leaves or is lost         │ the member yields it
//	  └─────────────────┴──────────────────────────────────────┘
//
// # Records
//
//	Group        the numbers of partitions and members, when they are divided next, and how many have no owner
//	GroupMember  a member's weight and quota, and the revision at which its share last changed
//	Partition    the owner of a partition, and its token
//
// A group without members has no record.
//
// # Invariants
//
//   - A partition has at most one owner. It moves only after the owner has yielded it or lost its membership, because the
//     owner may still be working on it. A break waits for the member to leave, or for one TTL.
//   - A partition's token is the revision of its assignment, and stays while the owner does. A record from before the
//     owner joined counts as free, so a member's removal need not rewrite its partitions.
//   - Quotas follow the weights, and only free and surplus partitions move (divide.go).
//
// New members count after a second, so that programs which start together move each partition once. A large group is
// divided by a timer, so that one pass serves many yields.
package partition
