package planted

// blind are bugs that were written without knowledge of the harness.
var blind = []Plant{
	{
		Name: "mutant_201", Bug: "a previous value needs no read permission",
		Fault: "F01", Workloads: "Permissions", Checker: "A1", Permissions: true,
		Package: "./statemachine/entry", Test: "TestNeeds",
	},
	{
		Name: "mutant_202", Bug: "a watch ignores a revocation",
		Fault: "F01", Workloads: "Permissions", Checker: "A2", Permissions: true,
		Package: "./test/e2e/rights", Test: "TestRightGoesDuringStream",
	},
	{
		Name: "mutant_204", Bug: "a shared hold has no lock-delay",
		Fault: "F01", Workloads: "Timers", Checker: "M18",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_205", Bug: "a lane keeps its turn",
		Fault: "F01", Workloads: "Queues", Checker: "Q18",
		Package: "./recipes/test", Test: "TestLanesTakeTurns",
	},
	{
		Name: "mutant_208", Bug: "the SDK counts an extension from its response",
		Fault: "F01", Workloads: "Timers, Workers", Checker: "T5",
		Package: "./sdk", Test: "TestSlowExtensionCountsFromItsRequest",
	},
	{
		Name: "mutant_209", Bug: "a canceled job is reported as done",
		Fault: "F01", Workloads: "Queues", Checker: "Q22",
		Package: "./recipes/test", Test: "TestOutcomes",
	},
	{
		Name: "mutant_210", Bug: "registering again forgets an administrator's drain",
		Fault: "F01", Workloads: "recipe-scenarios", Checker: "G6",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
}
