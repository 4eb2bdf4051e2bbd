package planted

// scripted are the plants for scenarios and drills, which only a simulation has.
var scripted = []Plant{
	{
		Name: "mutant_150", Bug: "a claim of a large session is valid until its step",
		Fault: "F01", Workloads: "data-scenarios", Checker: "T4",
		Package: "./recipes", Test: "TestLargeSessionEndsInSteps",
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
		Package: "./rights", Test: "TestForeignJWTs",
	},
	{
		Name: "mutant_154", Bug: "the numbers of a forced cluster do not jump to the time",
		Fault: "F39", Workloads: "harness", Checker: "R2, C4",
		Package: "./cluster", Test: "TestForcedNodeGoesOn",
	},
}
