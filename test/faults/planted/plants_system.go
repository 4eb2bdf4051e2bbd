package planted

import (
	"time"
)

// ofSystem are bugs of clients, permissions, placement and limits.
var ofSystem = []Plant{
	{
		Name: "mutant_76", Bug: "closing a client turns a canceled wait into a hold",
		Fault: "F01", Workloads: "Shutdowns", Checker: "grant: a zero token; a panic",
		Package: "./test/clients/conformance", Test: "TestSDKGrants",
	},
	{
		Name: "mutant_77", Bug: "a disconnected waiter believes in a grant that was broken",
		Fault: "F01", Workloads: "Breaks", Checker: "grant: held for a TTL after the break",
		Package: "./test/clients/conformance", Test: "TestSDKGrants",
	},
	{
		Name: "mutant_78", Bug: "a holder with a write-only role misses a break",
		Fault: "F01", Permissions: true, Workloads: "Breaks", Checker: "grant: held for a TTL after the break",
		Package: "./test/clients/conformance", Test: "TestSDKGrants",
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
		Package: "./cluster/internal/raft/replica", Test: "TestReadIndexesOverlap",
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
		Package: "./recipes/test", Test: "TestTranscripts",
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
		Package: "./test/clients/conformance", Test: "TestProduction/go/UnknownDowngrade",
	},
	{
		Name: "mutant_89", Bug: "a learner applies what its sole voter has not stored",
		Fault: "F31", Workloads: "Registers; the harness", Checker: "the learner does not follow; replica hashes",
		Package: "./cluster", Test: "TestLearnerWaitsForTheSoleVotersDisk",
	},
	{
		Name: "mutant_90", Bug: "a limit rejects a resent wait",
		Fault: "F36", Workloads: "Counters; the harness", Checker: "the waiter is not told",
		Package: "./cluster/internal/serve/admission", Test: "TestEveryCommandUnderEveryLimit",
	},
	{
		Name: "mutant_91", Bug: "a limit rejects a worker's session",
		Fault: "F36", Workloads: "Counters; the harness", Checker: "a new worker fails",
		Package: "./cluster/internal/serve/admission", Test: "TestEveryCommandUnderEveryLimit",
	},
	{
		Name: "mutant_92", Bug: "the status omits the memory limit",
		Fault: "F34", Workloads: "Counters; the harness", Checker: "a stall without a finding",
		Package: "./cluster/internal/serve/admission", Test: "TestWorstNodeOfAShard",
	},
	{
		Name: "mutant_93", Bug: "a revert overwrites a concurrent write",
		Fault: "F37", Workloads: "Counters; the harness", Checker: "a key differs after the revert",
		Package: "./sdk/servertest", Test: "TestRevertBesideAWriter",
	},
	{
		Name: "mutant_101", Bug: "one closed presence stream disconnects a session",
		Fault: "F01", Workloads: "Workers", Checker: "two holders; an early end of a session",
		Package: "./test/e2e/presence", Test: "TestSessionEndsWithItsSecondStream",
	},
	{
		Name: "mutant_102", Bug: "the server waits for half of the grace period",
		Fault: "F01", Workloads: "Workers", Checker: "two holders",
		Package: "./recipes/test", Test: "TestTranscripts",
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
		Name: "mutant_111", Bug: "a watch without an event resumes from the present",
		Fault: "F02", Workloads: "Watches", Checker: "a missed event",
		Package: "./sdk", Test: "TestWatchResumes",
	},
}
