// Package planted has the bugs that the fault harness must find: the test of the test.
// Each is a patch in the folder patches, and the patch says what it does. No product
// file knows of them: [Plant.Overlay] lays a patch over the sources for one build.
//
// A program with such a bug starts and serves as any other; what is wrong shows under
// faults, or among many clients.
//
// No mutant is a recovery that keeps the old revision, because the state machine stops at
// the first key that would change twice at one revision. mutant_18 is a silent bug of that kind.
package planted

import "time"

// Plant is a bug that can be planted, and what should find it.
type Plant struct {
	// Name is that of its patch, and Bug says in a few words what is wrong.
	Name, Bug string
	// Fault is the fault of the harness under which it is expected to show, and
	// Workloads and Checker where: for people. The table of finds looks for the names
	// of workloads in it, "all" and "harness" (replicas' hashes) among them.
	Fault, Workloads, Checker string
	// Delay is the one-way delay between nodes that the bug needs to show.
	Delay time.Duration
	// Moves says that it needs a run with placement and moves.
	Moves bool
	// Permissions says that it needs authentication.
	Permissions bool
	// Package and Test name a test that fails because of the bug.
	Package, Test string
	// Control says that it is not one of the bugs that count, but shows that a fault
	// bites at all.
	Control bool
}

// All are all plants.
var All = append([]Plant{
	{
		Name: "mutant_01", Bug: "a write is acknowledged before the log is synced",
		Fault: "F15", Workloads: "all", Checker: "acknowledged writes",
		Package: "./cluster/logfile", Test: "TestRegressionEtcd14370WriteOfTheLogIsSynced",
	},
	{
		Name: "mutant_02", Bug: "the applied index is committed separately",
		Fault: "F02", Workloads: "Registers, Queues, all via etcd", Checker: "replica hashes; revision order",
		Package: "./statemachine", Test: "TestRegressionEtcd13766AppliedIndexIsPartOfTheState",
	},
	{
		Name: "mutant_03", Bug: "a follower serves linearizable reads locally",
		Fault: "F06", Workloads: "Registers, Lists", Checker: "revision order in real time; porcupine",
		Package: "./cluster", Test: "TestRegressionEtcd20418NoReadWithoutAMajority",
	},
	{
		Name: "mutant_04", Bug: "a leader reads without confirming its quorum",
		Fault: "F03", Workloads: "Registers, Lists", Checker: "revision order in real time; porcupine",
		Package: "./cluster", Test: "TestRegressionEtcd20418NoReadWithoutAMajority",
	},
	{
		Name: "mutant_05", Bug: "a mutex goes to a waiter whose session has ended",
		Fault: "F10", Workloads: "Mutexes, Guarded", Checker: "grants to a lease that is gone; a mutex nobody gets any more",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_06", Bug: "a deposed leader's proposals take effect",
		Fault: "F03", Workloads: "Registers, Counters via etcd; Leases", Checker: "a write twice in the log; exactly-once sums; leases",
		Package: "./statemachine", Test: "TestRegressionEtcd15247OtherEpochsAreRefusedWhole",
	},
	{
		Name: "mutant_07", Bug: "leases expire by the wall clock",
		Fault: "F13", Workloads: "Leases, Mutexes, Elections, Registry", Checker: "lease bounds",
		Package: "./cluster/leader", Test: "TestRegressionEtcd12291WallClockJumps",
	},
	{
		Name: "mutant_08", Bug: "the log clock restarts with each leader",
		Fault: "F01", Workloads: "Leases, Queues", Checker: "lease bounds: late",
		Package: "./cluster", Test: "TestRegressionEtcd9395LeaseAcrossLeaders",
	},
	{
		Name: "mutant_09", Bug: "tokens are counted per mutex, and restart",
		Fault: "F28", Workloads: "Mutexes, Guarded", Checker: "tokens strictly increase",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_10", Bug: "a resumed watch begins one revision too late",
		Fault: "F12", Workloads: "Watches", Checker: "watch: reliable, resumable",
		Package: "./sdk", Test: "TestWatchResumes",
	},
	{
		Name: "mutant_11", Bug: "a slow watch loses changes in silence",
		Fault: "F27", Workloads: "Watches; the harness", Checker: "watch: reliable; a watch that is not read",
		Package: "./statemachine/feed", Test: "TestLagging",
	},
	{
		Name: "mutant_12", Bug: "a compaction removes the deletes at its revision",
		Fault: "F22", Workloads: "Watches, Compactions", Checker: "watch: reliable",
		Package: "./statemachine/mvcc", Test: "TestHistoryAtTheCompactedRevision",
	},
	{
		Name: "mutant_13", Bug: "progress runs ahead of the events",
		Fault: "F18", Workloads: "Watches", Checker: "watch: bookmarkable",
		Package: "./statemachine/feed", Test: "TestRegressionEtcd15220ProgressIsNotAheadOfEvents",
	},
	{
		Name: "mutant_14", Bug: "compares are decided before the proposal",
		Fault: "F12", Workloads: "Registers, Lists", Checker: "branches recomputed; list cycles; porcupine",
		Package: "./cluster", Test: "TestRegressionComparesAreDecidedInApply",
	},
	{
		Name: "mutant_15", Bug: "the SDK retries a transaction without its request ID",
		Fault: "F01", Workloads: "Registers, Lists, Counters", Checker: "a write twice in the log; list cycles",
		Package: "./sdk", Test: "TestRegressionJetcdRetriedTransaction",
	},
	{
		Name: "mutant_16", Bug: "the service ignores request IDs",
		Fault: "F01", Workloads: "Registers, Lists, Counters, Queues", Checker: "a write twice in the log; exactly-once sums",
		Package: "./statemachine", Test: "TestRetriesGetTheFirstAnswer",
	},
	{
		Name: "mutant_17", Bug: "a snapshot omits the leases",
		Fault: "F22", Workloads: "Leases, Mutexes, Registry; the harness", Checker: "replica hashes; leases late",
		Package: "./statemachine", Test: "TestSnapshotCarriesTheWholeState",
	},
	{
		Name: "mutant_18", Bug: "watches miss the installation of a snapshot",
		Fault: "F22", Workloads: "Watches", Checker: "watch: reliable",
		Package: "./statemachine", Test: "TestRegressionEtcd15271WatchOverASnapshot",
	},
	{
		Name: "mutant_19", Bug: "an ack is accepted with any receipt",
		Fault: "F10", Workloads: "Queues, Guarded", Checker: "total-queue: acked by two",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_20", Bug: "a lost holder has two successors",
		Fault: "F10", Workloads: "Mutexes", Checker: "mutual exclusion; tokens",
		Package: "./recipes", Test: "TestRandomWalk",
	},
	{
		Name: "mutant_21", Bug: "a new namespace has the keys of the last one",
		Fault: "F28", Workloads: "Namespaces", Checker: "state of a new namespace",
		Package: "./statemachine", Test: "TestDropNamespace",
	},
	{
		Name: "mutant_22", Bug: "of many deletes only the first has its previous version",
		Fault: "F28", Workloads: "Watches", Checker: "watch: prevKV",
		Package: "./statemachine", Test: "TestRegressionEveryEventHasItsPrevious",
	},
	{
		Name: "mutant_23", Bug: "a successor leads in the term of its predecessor",
		Fault: "F10", Workloads: "Elections, Guarded", Checker: "one leader for each term",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_24", Bug: "an instance stays when its session expires",
		Fault: "F10", Workloads: "Registry", Checker: "instances of leases that are gone",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_25", Bug: "a job is lost with its worker",
		Fault: "F10", Workloads: "Queues", Checker: "total-queue: lost",
		Package: "./recipes", Test: "TestQueueAgreesWithObviousModel",
	},
	{
		Name: "mutant_26", Bug: "a local read is older than its caller's last revision",
		Fault: "F06", Workloads: "Registers", Checker: "serializable reads since a revision",
		Package: "./rpc", Test: "TestSerializableReads",
	},
	{
		Name: "mutant_51", Bug: "a bucket fills beyond its burst",
		Fault: "F01", Workloads: "Rates", Checker: "tokens in a time; buckets with one client",
		Package: "./recipes", Test: "TestRateAgreesWithObviousModel",
	},
	{
		Name: "mutant_52", Bug: "a bucket is forgotten while tokens are missing",
		Fault: "F01", Workloads: "Rates", Checker: "tokens in a time; buckets with one client",
		Package: "./recipes", Test: "TestRateAgreesWithObviousModel",
	},
	{
		Name: "mutant_53", Bug: "buckets fill by the wall clock",
		Fault: "F13", Workloads: "Rates", Checker: "tokens in a time; buckets with one client",
		Package: "./recipes", Test: "TestRateAgreesWithObviousModel",
	},
	{
		Name: "mutant_54", Bug: "a guard checks the token but not its slot",
		Fault: "F10", Workloads: "Locks", Checker: "holds: guards of holds that are over",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_55", Bug: "a freed slot admits no waiter",
		Fault: "F01", Workloads: "Locks", Checker: "holds: room that nobody gets",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_56", Bug: "readers overtake a waiting writer",
		Fault: "F01", Workloads: "Locks", Checker: "holds: the order of the line",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_57", Bug: "small requests to a semaphore overtake a large one",
		Fault: "F01", Workloads: "Locks", Checker: "holds: the order of the line",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_58", Bug: "a slot is granted twice",
		Fault: "F01", Workloads: "Locks", Checker: "holds: slots; a panic",
		Package: "./recipes", Test: "TestRandomWalkOfLocks",
	},
	{
		Name: "mutant_59", Bug: "IDs repeat after a set",
		Fault: "F01", Workloads: "Numbers", Checker: "number: IDs",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_60", Bug: "a wait for a value that a counter skips never ends",
		Fault: "F01", Workloads: "Numbers", Checker: "number: waits for what is there",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_61", Bug: "a clamped add returns the requested delta",
		Fault: "F01", Workloads: "Numbers", Checker: "number: bounds; the chain of values",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_62", Bug: "a bound is compared with the value before the add",
		Fault: "F01", Workloads: "Numbers", Checker: "number: bounds",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_63", Bug: "a new leader repeats a schedule's last job",
		Fault: "F01", Workloads: "Schedules", Checker: "schedule: two jobs for one time",
		Package: "./cluster/leader", Test: "TestFire",
	},
	{
		Name: "mutant_64", Bug: "runs that were missed without a leader are merged",
		Fault: "F02", Workloads: "Schedules", Checker: "schedule: times without a job",
		Package: "./internal/schedules", Test: "TestDue",
	},
	{
		Name: "mutant_65", Bug: "a paused schedule keeps running",
		Fault: "F01", Workloads: "Schedules", Checker: "schedule: jobs while it was paused",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_66", Bug: "an unclaimed job counts as finished",
		Fault: "F01", Workloads: "Schedules", Checker: "schedule: overlaps",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_67", Bug: "a round of a barrier begins when one party is missing",
		Fault: "F01", Workloads: "Meetings", Checker: "meeting: rounds that begin too early",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_68", Bug: "a party leaves a round without waiting for the others",
		Fault: "F01", Workloads: "Meetings", Checker: "meeting: who was still in the round",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_69", Bug: "a round that should break waits for the lost party",
		Fault: "F01", Workloads: "Meetings", Checker: "meeting: too many parties",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_70", Bug: "a partition is reassigned before its owner releases it",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: two at work on one",
		Package: "./recipes", Test: "TestPartitionsStayWithTheirOwners",
	},
	{
		Name: "mutant_71", Bug: "a partition's guard accepts older tokens",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: writes under the token of another time",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_72", Bug: "a lost member's partitions are not reassigned",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: groups at rest",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_73", Bug: "a member releases partitions that it still works on",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: two at work on one",
		Package: "./sdk/servertest", Test: "TestPartitionsNeverOverlap",
	},
	{
		Name: "mutant_74", Bug: "members' weights are ignored",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: groups at rest",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_75", Bug: "an urgent job does not wait for the running job of its group",
		Fault: "F01", Workloads: "Queues", Checker: "queue: two claims of a group",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_76", Bug: "closing a client turns a canceled wait into a hold",
		Fault: "F01", Workloads: "Shutdowns", Checker: "grant: a zero token; a panic",
		Package: "./test/released/holds", Test: "TestEmptyResponseGrantsNothing",
	},
	{
		Name: "mutant_77", Bug: "a disconnected waiter believes in a grant that was broken",
		Fault: "F01", Workloads: "Breaks", Checker: "grant: held for a TTL after the break",
		Package: "./test/released/holds", Test: "TestRetryDoesNotReviveABrokenGrant",
	},
	{
		Name: "mutant_78", Bug: "a holder with a write-only role misses a break",
		Fault: "F01", Permissions: true, Workloads: "Breaks", Checker: "grant: held for a TTL after the break",
		Package: "./test/released/holds", Test: "TestRenewalReportsABreak",
	},
	{
		Name: "mutant_79", Bug: "native streams never open on the etcd port",
		Fault: "F01", Permissions: true, Workloads: "Breaks, Watches", Checker: "grant: held for a TTL after the break; no progress",
		Package: "./test/e2e/rights", Test: "TestNativeAPIOnEveryPort",
	},
	{
		Name: "mutant_80", Bug: "a dropped batch is proposed again behind later ones",
		Fault: "F05", Delay: 20 * time.Millisecond, Workloads: "Registers, Counters via etcd", Checker: "a write twice in the log; exactly-once sums",
		Package: "./statemachine", Test: "TestBatchesKeepTheirOrder",
	},
	{
		Name: "mutant_81", Bug: "a read uses a ReadIndex that began before it",
		Fault: "F11", Delay: 10 * time.Millisecond, Workloads: "Registers, Lists", Checker: "revision order in real time; porcupine",
		Package: "./cluster/internal/replica", Test: "TestReadIndexesOverlap",
	},
	{
		Name: "mutant_82", Bug: "remote data does not carry the permission floor",
		Fault: "F08", Moves: true, Permissions: true, Workloads: "Permissions", Checker: "a value is read after the revocation",
		Package: "./cluster", Test: "TestFloorTravelsWithRemoteData",
	},
	{
		Name: "mutant_83", Bug: "a remote watch source may lag behind the delivered events",
		Fault: "F07", Moves: true, Workloads: "Registers, Watches", Checker: "serializable reads since a revision; watch: ordered",
		Package: "./cluster", Test: "TestRemoteReadsNeverGoBack",
	},
	{
		Name: "mutant_84", Bug: "a replica is deleted on a local read of the table",
		Fault: "F22", Moves: true, Workloads: "Counters; the harness", Checker: "a node exits with lost data",
		Package: "./cluster", Test: "TestOldTableDeletesNoReplica",
	},
	{
		Name: "mutant_85", Bug: "a replica ID is reused",
		Fault: "F01", Moves: true, Workloads: "the harness", Checker: "moves do not settle; a node exits",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_86", Bug: "a late withdrawal deletes the key of a live etcd lock",
		Fault: "F06", Workloads: "Workers", Checker: "grant: two holders",
		Package: "./rpc/etcd", Test: "TestLateWithdrawal",
	},
	{
		Name: "mutant_87", Bug: "a grant that is withheld after a revocation stays held",
		Fault: "F11", Permissions: true, Workloads: "Workers", Checker: "a waiter is not served",
		Package: "./test/e2e/rights", Test: "TestDeniedWaitHoldsNothing",
	},
	{
		Name: "mutant_88", Bug: "a failed downgrade takes effect",
		Fault: "F11", Workloads: "Workers", Checker: "grant: two holders",
		Package: "./test/clients/conformance", Test: "TestProduction",
	},
	{
		Name: "mutant_89", Bug: "a learner applies what its sole voter has not stored",
		Fault: "F31", Workloads: "Registers; the harness", Checker: "the learner does not follow; replica hashes",
		Package: "./cluster", Test: "TestLearnerWaitsForTheSoleVotersDisk",
	},
	{
		Name: "mutant_90", Bug: "a limit rejects a resent wait",
		Fault: "F36", Workloads: "Counters; the harness", Checker: "the waiter is not told",
		Package: "./cluster/internal/admission", Test: "TestEveryCommandUnderEveryLimit",
	},
	{
		Name: "mutant_91", Bug: "a limit rejects a worker's session",
		Fault: "F36", Workloads: "Counters; the harness", Checker: "a new worker fails",
		Package: "./cluster/internal/admission", Test: "TestEveryCommandUnderEveryLimit",
	},
	{
		Name: "mutant_92", Bug: "the status omits the memory limit",
		Fault: "F34", Workloads: "Counters; the harness", Checker: "a stall without a finding",
		Package: "./cluster/internal/admission", Test: "TestWorstNodeOfAShard",
	},
	{
		Name: "mutant_93", Bug: "a revert overwrites a concurrent write",
		Fault: "F37", Workloads: "Counters; the harness", Checker: "a key differs after the revert",
		Package: "./sdk/servertest", Test: "TestRevertBesideAWriter",
	},
	{
		Name: "mutant_94", Bug: "a takeover leaves the instance with its former session",
		Fault: "F01", Workloads: "Registry", Checker: "a panic",
		Package: "./recipes", Test: "TestTakeOverInstance",
	},
	{
		Name: "mutant_95", Bug: "one job more than the limit runs",
		Fault: "F01", Workloads: "Queues", Checker: "too many claimed jobs",
		Package: "./recipes", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_96", Bug: "one job more than a lane's limit runs",
		Fault: "F01", Workloads: "Queues", Checker: "too many claimed jobs in a lane",
		Package: "./recipes", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_97", Bug: "a pause with an end stops no claim",
		Fault: "F01", Workloads: "Queues", Checker: "a claim during a pause",
		Package: "./recipes", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_98", Bug: "a grant after a wait takes no token",
		Fault: "F01", Workloads: "Queues", Checker: "more claims than the rate allows",
		Package: "./recipes", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_99", Bug: "an extension ignores the time limit",
		Fault: "F01", Workloads: "Queues", Checker: "a claim that outlasts its limit",
		Package: "./recipes", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_100", Bug: "an expired claim keeps its lane's slot",
		Fault: "F01", Workloads: "Queues", Checker: "the queue cannot be drained",
		Package: "./recipes", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_101", Bug: "one closed presence stream disconnects a session",
		Fault: "F01", Workloads: "Workers", Checker: "two holders; an early end of a session",
		Package: "./test/released/holds", Test: "TestSessionEndsWithItsSecondStream",
	},
	{
		Name: "mutant_102", Bug: "the server waits for half of the grace period",
		Fault: "F01", Workloads: "Workers", Checker: "two holders",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_103", Bug: "a node does not report the second presence stream",
		Fault: "F01", Workloads: "Workers", Checker: "a killed client's grant remains",
		Package: "./sdk/servertest", Test: "TestDisconnectEndsAllGrants",
	},
	{
		Name: "mutant_104", Bug: "the SDK keeps its hold-until after a disconnect",
		Fault: "F01", Workloads: "Workers", Checker: "two holders",
		Package: "./sdk/servertest", Test: "TestDisconnectEndsAllGrants",
	},
	{
		Name: "mutant_105", Bug: "the SDK attaches both presence streams at one index",
		Fault: "F01", Workloads: "Workers", Checker: "a killed client's grant remains",
		Package: "./sdk/servertest", Test: "TestDisconnectEndsAllGrants",
	},
	{
		Name: "mutant_106", Bug: "a denied write is proposed",
		Fault: "F01", Workloads: "Permissions", Checker: "denial", Permissions: true,
		Package: "./test/e2e/rights", Test: "TestNative",
	},
	{
		Name: "mutant_107", Bug: "expiry is three seconds late",
		Fault: "F01", Workloads: "Leases, Timers", Checker: "lease; timer",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_108", Bug: "the delay of a job is ignored",
		Fault: "F01", Workloads: "Queues, Timers", Checker: "queue; timer",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_109", Bug: "a lock-delay is half as long",
		Fault: "F01", Workloads: "Timers", Checker: "timer",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_110", Bug: "negative priorities count as 0",
		Fault: "F01", Workloads: "Queues", Checker: "the order of claims",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_111", Bug: "a watch without an event resumes from the present",
		Fault: "F02", Workloads: "Watches", Checker: "a missed event",
		Package: "./sdk", Test: "TestWatchResumes",
	},
	{
		Name: "mutant_112", Bug: "the backoff does not double",
		Fault: "F01", Workloads: "Timers", Checker: "timer",
		Package: "./recipes", Test: "TestTranscripts",
	},
	{
		Name: "mutant_nosync", Bug: "control: nothing is ever synced",
		Fault: "F15", Workloads: "all", Checker: "acknowledged writes",
		Package: "./cluster/logfile", Test: "TestRegressionEtcd14370WriteOfTheLogIsSynced", Control: true,
	},
}, scripted...)
