// Package condition names the ways in which a running node can be unwell. A node decides its own condition
// by comparing itself with the others; see cluster/internal/members/fitness.
package condition

// Condition is the state of a node. Its values appear in the API, in metrics and in the peers' reports.
type Condition string

// A slow node serves, but leads no shard. A node that is aside also sends its clients to the others.
const (
	Well Condition = ""

	SlowDisk    Condition = "slow_disk"
	SlowCPU     Condition = "slow_cpu"
	SlowNetwork Condition = "slow_network"

	// Stale is a node that cannot keep up with the log: it hangs, is cut off or is far behind.
	Stale Condition = "stale"
	// LowDisk is a node that has too little disk space.
	LowDisk Condition = "low_disk"

	// Unconfirmed is how others see a node that has not stepped aside, but cannot confirm that one of its replicas is
	// current. It is cut off from that shard's leader, or the shard has no quorum.
	Unconfirmed Condition = "unconfirmed"
)

// Aside reports whether the node sends its clients away.
func (c Condition) Aside() bool { return c == Stale || c == LowDisk }

// Slow reports whether the node is unwell, but serves.
func (c Condition) Slow() bool { return c == SlowDisk || c == SlowCPU || c == SlowNetwork }
