package history

import "time"

// Workload is what kind of work a record belongs to; 0 is the harness itself.
type Workload uint8

// The workloads, each a column of the scorecard.
const (
	Harness Workload = iota
	Registers
	Lists
	Watches
	Leases
	Mutexes
	Guarded
	Elections
	Queues
	Counters
	Registry
	Namespaces
	Compactions
	Rates
	Locks
	Numbers
	Schedules
	Meetings
	Partitions
	Breaks
	Shutdowns
	Workers
	Permissions
	Timers
	RecipeScenarios
	DataScenarios
)

// Parties is how many a round of a barrier has in [Meetings].
const Parties = 3

// PartitionsOf is how many partitions a group divides in [Partitions].
const PartitionsOf = 16

// The limits of one queue of [Queues]. MaxRate is in claims per second.
const MaxRunning, MaxRunningPerLane, MaxRate, MaxBurst = 4, 2, 8, 5

// Workloads are all of them, in the order of the scorecard.
var Workloads = []Workload{Registers, Lists, Watches, Leases, Mutexes, Guarded,
	Elections, Queues, Counters, Registry, Namespaces, Compactions, Rates, Locks, Numbers, Schedules, Meetings, Partitions,
	Breaks, Shutdowns, Workers, Permissions, Timers, RecipeScenarios, DataScenarios}

// Kind says what happened; doc.go lists the fields that each has.
type Kind uint8

// The kinds of records.
const (
	Txn Kind = iota + 1
	List
	WatchOpened
	WatchEvent
	WatchProgress
	WatchEnded
	LeaseGranted
	LeaseRenewed
	LeaseRevoked
	LeaseSeen
	LeaseGone
	Acquired
	Released
	HoldLost
	OutsideWrite
	GuardedWrite
	Elected
	Resigned
	TermLost
	Proclaimed
	LeaderSeen
	Enqueued
	Claimed
	Extended
	Acked
	Nacked
	ClaimLost
	Drained
	Incremented
	CounterRead
	Registered
	Deregistered
	InstancesSeen
	Created
	Dropped
	NamespaceGone
	Compacted
	FaultBegun
	FaultEnded
	ReplicaHash
	LeaderGone
	Healthy
	Complaint
	TokensTaken
	LocksTaken
	LocksReleased
	LocksLost
	LockChanged
	LineSeen
	NumberAdded
	NumberSet
	IDsTaken
	NumberAwaited
	NumberSeen
	ScheduleMade
	SchedulePaused
	ScheduleResumed
	ScheduleSeen
	ScheduledJob
	ScheduledDone
	RoundEntered
	RoundLeft
	PartitionsWorked
	MembershipEnded
	MembershipBroken
	GroupRested
	GrantHeld
	GrantBroken
	ClientClosed
	ScheduleFired
	AutoCompaction
	ClockMoved
	ShardPlaced
	WorkerDisrupted
	TurnFailed
	SessionOpened
	SessionTaken
	SessionOrphaned
	ConnectionsCut
	Serving
	TimerFired
	TimerPending
	JobRan
	ClaimsCounted
	TrialEnded
)

// The disruptions of workers that checkers have to know.
const (
	Kill        = "kill"
	WhilePaused = "reset while paused"
	NodeEnds    = "reset of the nodes' ends"
)

// Outcome is what a client knows of its call in the end.
type Outcome uint8

const (
	// OK: the service said that it happened.
	OK Outcome = iota
	// Refused: it surely did not happen.
	Refused
	// Unknown: it happened once or not at all, and perhaps later than Return.
	Unknown
)

// Via is the client by which something was asked.
type Via uint8

// The clients.
const (
	SDK Via = iota
	Etcd
)

// Record is one thing that a client saw. Which fields it has depends on Kind.
type Record struct {
	Client    int32
	Workload  Workload
	Kind      Kind
	Outcome   Outcome
	Via       Via
	EtcdPort  bool          // the client uses the etcd port instead of the client port
	Call      time.Duration // when it was asked, since the run began
	Return    time.Duration // when it was answered or given up, likewise
	Node      string        // of records of the harness: a node's name; "" = none
	Namespace string
	Reason    string

	Key, End string
	Value    string
	Values   []string
	Revision int64
	Token    int64
	Version  int64 // of a key, as the answer tells it; 0 = it does not
	Lease    int64
	Job      uint64
	Attempt  int32
	TTL      time.Duration
	Left     time.Duration // of a lease's TTL, as a LeaseSeen tells it; 0 = less than a second or not told

	If, Then, Else []Op
	Succeeded      bool
	At             int64 // the old revision that a read is of; 0 = the newest
	Since          int64 // a serializable read asked for a state of this revision or later; 0 = any
	Serializable   bool
	Micro          []Micro

	Watcher  int32
	From     int64
	Filter   Filter
	Previous bool
	Truth    bool
	Events   []Event

	Fenced, Lost bool

	Bucket *Bucket
	Locks  []Lock
	Number *Number
	Times  *Times

	Weight     int64 // of a member of a group
	Partitions []Partition

	Grant *Grant
	Grace time.Duration // of a session with release_on_disconnect
}

// Grant is a hold of any recipe: a lock, a term, a barrier round, a partition or a claim.
type Grant struct {
	Recipe    string
	Name      string
	Token     int64
	Exclusive bool // it excludes all other grants of the name
}

// Partition is one of the partitions of a group in the hands of a member.
type Partition struct {
	Group  string
	Number int64
	Token  int64
}

// Lock is a part of a request for mutexes, or a hold of one.
type Lock struct {
	Name       string
	Units      int64 // 0: all of the mutex
	Room       int64 // how many units may be in use when it is granted; 0: any number
	Upgradable bool
	Slot       int64
	Token      int64
	By         string // of a LineSeen: the Value of the request
}

// Bucket is a take from a rate limit.
type Bucket struct {
	Tokens    int64 // how many were asked for
	PerSecond int64
	Burst     int64
	Left      int64 // of an answer: how many there were after it
}

// Number is what was asked of a counter, and what it told. Of a call that changed nothing,
// Before and After are both where the counter was.
type Number struct {
	Wanted   int64 // what to add, to set or to wait for, or how many IDs
	Expected int64 // of a set: the value that it was to have
	Bounded  bool  // of an add: it may not go below Min, nor above Max
	Clamped  bool  // it goes as far as it may then
	Min, Max int64
	Before   int64
	After    int64
}

// Times is what a schedule tells of itself, or a job of it.
type Times struct {
	Due     int64 // the time that the job is for, or the next one, in Unix milliseconds
	Clock   int64 // the wall clock of the harness at Return, likewise
	Jobs    int64 // how many it has made
	Skipped int64 // how many times had none, because the last job was unfinished
}

// OpType is what an [Op] does.
type OpType uint8

// The operations and comparisons of a transaction.
const (
	Put OpType = iota + 1
	Get
	Delete
	IfValue          // the key's value equals Value
	IfModRevision    // the key's mod revision equals Number, 0 = absent
	IfVersion        // the key's version equals Number, 0 = absent
	IfCreateRevision // the key's create revision equals Number, 0 = absent
)

// Op is one operation of a transaction with its result, or one comparison.
type Op struct {
	Type     OpType
	Key, End string // End as etcd's range_end; "" = one key
	Value    string
	Number   int64
	Lease    int64
	Deleted  int64
	Found    []KV // of a Get, in the order of the answer
}

// KV is a key as a read or an event tells it.
type KV struct {
	Key, Value                 string
	Created, Modified, Version int64
	Lease                      int64
}

// Micro is one step of a list transaction.
type Micro struct {
	Append  bool
	Key     string
	Element int64
	Read    []int64 // of a read: the elements in order
}

// Event is one change that a watcher was told.
type Event struct {
	Delete   bool
	KV       KV  // of a delete: Key and Modified
	Previous *KV // when asked for and told
}

// Filter says which events a watcher does not want.
type Filter uint8

// The filters; the zero value filters nothing.
const (
	NoPuts Filter = 1 << iota
	NoDeletes
)
