package planted

// core are bugs of replication, keys, watches and sessions, and the control.
var core = []Plant{
	{
		Name: "mutant_01", Bug: "a write is acknowledged before the log is synced",
		Fault: "F15", Workloads: "all", Checker: "acknowledged writes",
		Package: "./cluster/internal/raft/logfile", Test: "TestRegressionEtcd14370WriteOfTheLogIsSynced",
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
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_06", Bug: "a deposed leader's proposals take effect",
		Fault: "F03", Workloads: "Registers, Counters via etcd; Leases", Checker: "a write twice in the log; exactly-once sums; leases",
		Package: "./statemachine", Test: "TestRegressionEtcd15247OtherEpochsAreRefusedWhole",
	},
	{
		Name: "mutant_07", Bug: "leases expire by the wall clock",
		Fault: "F13", Workloads: "Leases, Mutexes, Elections, Registry", Checker: "lease bounds",
		Package: "./cluster/internal/raft/leader", Test: "TestRegressionEtcd12291WallClockJumps",
	},
	{
		Name: "mutant_08", Bug: "the log clock restarts with each leader",
		Fault: "F01", Workloads: "Leases, Queues", Checker: "lease bounds: late",
		Package: "./cluster", Test: "TestRegressionEtcd9395LeaseAcrossLeaders",
	},
	{
		Name: "mutant_09", Bug: "tokens are counted per mutex, and restart",
		Fault: "F28", Workloads: "Mutexes, Guarded", Checker: "tokens strictly increase",
		Package: "./recipes/test", Test: "TestTranscripts",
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
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_20", Bug: "a lost holder has two successors",
		Fault: "F10", Workloads: "Mutexes", Checker: "mutual exclusion; tokens",
		Package: "./recipes/test", Test: "TestRandomWalk",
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
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_24", Bug: "an instance stays when its session expires",
		Fault: "F10", Workloads: "Registry", Checker: "instances of leases that are gone",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_25", Bug: "a job is lost with its worker",
		Fault: "F10", Workloads: "Queues", Checker: "total-queue: lost",
		Package: "./recipes/test", Test: "TestQueueAgreesWithObviousModel",
	},
	{
		Name: "mutant_26", Bug: "a local read is older than its caller's last revision",
		Fault: "F06", Workloads: "Registers", Checker: "serializable reads since a revision",
		Package: "./rpc", Test: "TestSerializableReads",
	},
	{
		Name: "mutant_nosync", Bug: "control: nothing is ever synced",
		Fault: "F15", Workloads: "all", Checker: "acknowledged writes",
		Package: "./cluster/internal/raft/logfile", Test: "TestRegressionEtcd14370WriteOfTheLogIsSynced", Control: true,
	},
}
