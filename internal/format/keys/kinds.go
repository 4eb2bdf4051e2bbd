package keys

// Kind groups the records in memory by what a user would remove to free them.
type Kind uint8

// The kinds. Kinds is their number.
const (
	KindOther Kind = iota
	KindJobs
	KindRetainedJobs
	KindSessions
	KindLeasedKeys
	KindLocks
	KindElections
	KindInstances
	KindRates
	KindSchedules
	KindBarriers
	KindPartitions
	Kinds
)

var kindNames = [Kinds]string{
	KindOther: "other", KindJobs: "jobs", KindRetainedJobs: "retained_jobs", KindSessions: "sessions", KindLeasedKeys: "leased_keys",
	KindLocks: "locks", KindElections: "elections", KindInstances: "instances", KindRates: "rate_limits", KindSchedules: "schedules",
	KindBarriers: "barriers", KindPartitions: "partitions",
}

// String returns the name of a kind in metrics and between nodes.
func (k Kind) String() string { return kindNames[k] }

var tableKinds = [256]Kind{
	JobReady: KindJobs, JobGroup: KindJobs, JobGroupHead: KindJobs, JobGroupTurn: KindJobs, JobGroupNext: KindJobs,
	Lane: KindJobs, LaneOrder: KindJobs, LaneJob: KindJobs, LanedReady: KindJobs, JobSuspect: KindJobs, JobClaimSet: KindJobs,
	Lease: KindSessions, LeaseDeadline: KindSessions, DerivedTimer: KindSessions, QueueWaiter: KindSessions, Place: KindSessions,
	LeaseKeys: KindLeasedKeys,
	Mutex:     KindLocks, MutexWaiter: KindLocks, MutexShare: KindLocks, MutexKept: KindLocks,
	Election: KindElections, ElectionCandidate: KindElections,
	Instance: KindInstances,
	Rate:     KindRates, RateWait: KindRates,
	Schedule: KindSchedules, ScheduleWake: KindSchedules,
	Barrier: KindBarriers, BarrierParty: KindBarriers,
	Group: KindPartitions, GroupMember: KindPartitions, Partition: KindPartitions,
}

// timerKinds and ownedKinds are indexed by the kind column of Timer and LeaseOwns, which
// docs/contributing/disk-format.md lists.
var (
	timerKinds = [256]Kind{
		0x01: KindLocks, 0x02: KindLocks, 0x03: KindElections, 0x04: KindJobs, 0x05: KindJobs, 0x06: KindSessions,
		0x07: KindRetainedJobs, 0x0A: KindLocks, 0x0B: KindElections, 0x0C: KindLocks, 0x0E: KindElections, 0x0F: KindJobs,
		0x20: KindRates, 0x23: KindPartitions,
	}
	ownedKinds = [256]Kind{
		0x01: KindLocks, 0x02: KindElections, 0x03: KindJobs, 0x04: KindLocks, 0x05: KindElections, 0x06: KindSessions,
		0x07: KindInstances, 0x08: KindLocks, 0x09: KindLocks, 0x0A: KindLocks, 0x0B: KindLocks, 0x0C: KindElections,
		0x0D: KindJobs, 0x1C: KindSessions, 0x1D: KindBarriers, 0x1E: KindPartitions,
	}
)

// KindOf returns the kind of a hot or derived record.
func KindOf(key []byte) Kind {
	const column = HeaderLen + 8
	switch table := TableOf(key); {
	case table == Timer && len(key) > column:
		return timerKinds[key[column]]
	case table == LeaseOwns && len(key) > column:
		return ownedKinds[key[column]]
	default:
		return tableKinds[table]
	}
}

// MemoryUse is the memory that the records of one kind take in one namespace.
type MemoryUse struct {
	Namespace Namespace
	Kind      Kind
	Bytes     int64
}
