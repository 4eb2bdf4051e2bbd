package planted

// scripted are the plants for scenarios and drills, which only a simulation has.
var scripted = []Plant{
	{
		Name: "mutant_150", Bug: "a claim of a large session is valid until its step",
		Fault: "F01", Workloads: "data-scenarios", Checker: "T4",
		Package: "./recipes/test", Test: "TestLargeSessionEndsInSteps",
	},
	{
		Name: "mutant_151", Bug: "the balancer resends a POST",
		Fault: "F01", Workloads: "recipe-scenarios", Checker: "G8",
		Package: "./sdk/servertest", Test: "TestOnlySafeRetries",
	},
	{
		Name: "mutant_152", Bug: "Follow misses the deletions before a compaction",
		Fault: "F01", Workloads: "data-scenarios", Checker: "K7",
		Package: "./sdk/servertest", Test: "TestFollow",
	},
	{
		Name: "mutant_153", Bug: "a JWT outlasts a logout",
		Fault: "F43", Workloads: "harness", Checker: "A2",
		Package: "./rpc/auth", Test: "TestForeignJWTs",
	},
	{
		Name: "mutant_154", Bug: "the numbers of a forced cluster do not jump to the time",
		Fault: "F39", Workloads: "harness", Checker: "R2, C4",
		Package: "./cluster", Test: "TestForcedNodeGoesOn",
	},
	{
		Name: "mutant_155", Bug: "the memory limit rejects locks",
		Fault: "F34", Workloads: "Counters; the harness", Checker: "S8",
		Package: "./cluster/internal/serve/admission", Test: "TestEveryCommandUnderEveryLimit",
	},
	{
		Name: "mutant_156", Bug: "jobs in transactions fill a quota until locks stop",
		Fault: "F45", Workloads: "harness", Checker: "Q23",
		Package: "./cluster/internal/serve/admission", Test: "TestJobsAreRejectedNearALimit",
	},
	{
		Name: "mutant_221", Bug: "a dead job swallows new ones with its deduplication ID",
		Fault: "F45", Workloads: "harness", Checker: "Q5",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_222", Bug: "a suspect excludes others for as long as it runs",
		Fault: "F45", Workloads: "harness", Checker: "Q24",
		Package: "./recipes/test", Test: "TestSuspectsExcludeOthersForALimitedTime",
	},
	{
		Name: "mutant_223", Bug: "a request that arrives after its cancellation takes effect",
		Fault: "F01", Workloads: "mutexes", Checker: "R12",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_230", Bug: "an extension does not restart a time limit",
		Fault: "F01", Workloads: "mutexes", Checker: "R13",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_231", Bug: "an abandoned session starts no lock-delay",
		Fault: "F01", Workloads: "mutexes", Checker: "R14",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_240", Bug: "the journal records a lost hold as released",
		Fault: "F01", Workloads: "mutexes", Checker: "R15",
		Package: "./statemachine/journal", Test: "TestLossesAreLoggedAtABoundedRate",
	},
	{
		Name: "mutant_157", Bug: "each session of a process runs a suspect",
		Fault: "F01", Workloads: "queues", Checker: "Q24",
		Package: "./recipes/test", Test: "TestCrashingJobDiesAlone",
	},
	{
		Name: "mutant_158", Bug: "an expired result looks like none",
		Fault: "F01", Workloads: "queues", Checker: "Q25",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_159", Bug: "the deletion of a prefix removes counters that have issued IDs",
		Fault: "F01", Workloads: "recipe-scenarios", Checker: "C6",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_160", Bug: "a stale node keeps its streams while it remembers a leader",
		Fault: "F45", Workloads: "harness", Checker: "N2",
		Package: "./rpc", Test: "TestUnwellNodeEndsWaitsAndWatches",
	},
	{
		Name: "mutant_161", Bug: "a leader with a slow disk keeps its shards",
		Fault: "F45", Workloads: "harness", Checker: "N1",
		Package: "./cluster/internal/members/fitness", Test: "TestConditions",
	},
	{
		Name: "mutant_162", Bug: "a node that is aside for its disk stops all writes",
		Fault: "F45", Workloads: "harness", Checker: "N1",
		Package: "./cluster", Test: "TestFullNodeStepsAside",
	},
	{
		Name: "mutant_163", Bug: "a node keeps its own wrong time while the other clocks agree",
		Fault: "F42", Workloads: "harness", Checker: "T7",
		Package: "./cluster/internal/peer/timekeeper", Test: "TestKeeperFollowsAQuorum",
	},
	{
		Name: "mutant_164", Bug: "a handover sends nothing on the loss stream",
		Fault: "F01", Workloads: "recipe-scenarios", Checker: "R6",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
}
