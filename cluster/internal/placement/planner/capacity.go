package planner

import (
	"slices"
	"strings"
)

// maxFill is the percentage of a limit up to which a node gets replicas. The rest is for the growth of
// those that it has.
const maxFill = 90

func (u Usage) fits(bytes int64) bool { return u.Limit <= 0 || u.Used+bytes <= u.Limit/100*maxFill }

// waiveHeadroom lets nodes fill up to their limits if each must have every shard. Otherwise a replaced node
// could not get back what it had.
func (st *state) waiveHeadroom() {
	if len(st.nodes) > st.view.Replicas {
		return
	}
	for _, n := range st.nodes {
		n.State.Limit, n.Memory.Limit = n.State.Limit/maxFill*100, n.Memory.Limit/maxFill*100
	}
}

// Lacks names what the node has too little of for a replica of a shard. It is empty if the replica fits.
func (n *Node) Lacks(s *Shard) string {
	switch {
	case !n.Memory.fits(s.MemoryBytes):
		return "memory (--memory-limit)"
	case !n.State.fits(s.Bytes):
		return "quota (--quota-backend-bytes)"
	case n.FreeBytes >= 0 && n.FreeBytes <= 2*s.Bytes: // for the snapshot and the state
		return "disk space"
	case n.AtLimit:
		return "memory or disk space"
	}
	return ""
}

func (n *Node) fits(s *Shard) bool { return n.Lacks(s) == "" }

// Reserve accounts for state that the node is about to receive.
func (n *Node) Reserve(bytes, memoryBytes int64) {
	n.State.Used += bytes
	n.Memory.Used += memoryBytes
	if n.FreeBytes > 0 {
		n.FreeBytes = max(0, n.FreeBytes-bytes)
	}
}

// shortage names what the available nodes without a replica of a shard lack. It is empty if there are none.
func (st *state) shortage(s *shard) string {
	var lacking []string
	for _, n := range st.nodes {
		if n.available() && !s.on(n) {
			lacking = append(lacking, n.Lacks(&s.Shard))
		}
	}
	slices.Sort(lacking)
	return strings.Join(slices.Compact(lacking), " or ")
}

const noTarget = ", and no other node is available: start or add one, or remove the failed ones"

// blockMove records that a necessary move has no destination.
func (st *state) blockMove(s *shard, reason string) {
	if lacking := st.shortage(s); lacking != "" {
		st.block(s, reason+", and the other nodes have too little "+lacking+": raise the limit, add a node, or delete data and defragment")
	} else {
		st.block(s, reason+noTarget)
	}
}
