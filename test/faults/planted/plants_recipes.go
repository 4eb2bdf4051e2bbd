package planted

// ofRecipes are bugs in the rules of single recipes.
var ofRecipes = []Plant{
	{
		Name: "mutant_51", Bug: "a bucket fills beyond its burst",
		Fault: "F01", Workloads: "Rates", Checker: "tokens in a time; buckets with one client",
		Package: "./recipes/test", Test: "TestRateAgreesWithObviousModel",
	},
	{
		Name: "mutant_52", Bug: "a bucket is forgotten while tokens are missing",
		Fault: "F01", Workloads: "Rates", Checker: "tokens in a time; buckets with one client",
		Package: "./recipes/test", Test: "TestRateAgreesWithObviousModel",
	},
	{
		Name: "mutant_53", Bug: "buckets fill by the wall clock",
		Fault: "F13", Workloads: "Rates", Checker: "tokens in a time; buckets with one client",
		Package: "./recipes/test", Test: "TestRateAgreesWithObviousModel",
	},
	{
		Name: "mutant_54", Bug: "a guard checks the token but not its slot",
		Fault: "F10", Workloads: "Locks", Checker: "holds: guards of holds that are over",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_55", Bug: "a freed slot admits no waiter",
		Fault: "F01", Workloads: "Locks", Checker: "holds: room that nobody gets",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_56", Bug: "readers overtake a waiting writer",
		Fault: "F01", Workloads: "Locks", Checker: "holds: the order of the line",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_57", Bug: "small requests to a semaphore overtake a large one",
		Fault: "F01", Workloads: "Locks", Checker: "holds: the order of the line",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_58", Bug: "a slot is granted twice",
		Fault: "F01", Workloads: "Locks", Checker: "holds: slots; a panic",
		Package: "./recipes/test", Test: "TestRandomWalkOfLocks",
	},
	{
		Name: "mutant_59", Bug: "IDs repeat after a set",
		Fault: "F01", Workloads: "Numbers", Checker: "number: IDs",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_60", Bug: "a wait for a value that a counter skips never ends",
		Fault: "F01", Workloads: "Numbers", Checker: "number: waits for what is there",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_61", Bug: "a clamped add returns the requested delta",
		Fault: "F01", Workloads: "Numbers", Checker: "number: bounds; the chain of values",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_62", Bug: "a bound is compared with the value before the add",
		Fault: "F01", Workloads: "Numbers", Checker: "number: bounds",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_63", Bug: "a new leader repeats a schedule's last job",
		Fault: "F01", Workloads: "Schedules", Checker: "schedule: two jobs for one time",
		Package: "./cluster/internal/raft/leader", Test: "TestFire",
	},
	{
		Name: "mutant_64", Bug: "runs that were missed without a leader are merged",
		Fault: "F02", Workloads: "Schedules", Checker: "schedule: times without a job",
		Package: "./internal/schedules", Test: "TestDue",
	},
	{
		Name: "mutant_65", Bug: "a paused schedule keeps running",
		Fault: "F01", Workloads: "Schedules", Checker: "schedule: jobs while it was paused",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_66", Bug: "an unclaimed job counts as finished",
		Fault: "F01", Workloads: "Schedules", Checker: "schedule: overlaps",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_67", Bug: "a round of a barrier begins when one party is missing",
		Fault: "F01", Workloads: "Meetings", Checker: "meeting: rounds that begin too early",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_68", Bug: "a party leaves a round without waiting for the others",
		Fault: "F01", Workloads: "Meetings", Checker: "meeting: who was still in the round",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_69", Bug: "a round that should break waits for the lost party",
		Fault: "F01", Workloads: "Meetings", Checker: "meeting: too many parties",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_70", Bug: "a partition is reassigned before its owner releases it",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: two at work on one",
		Package: "./recipes/test", Test: "TestPartitionsStayWithTheirOwners",
	},
	{
		Name: "mutant_71", Bug: "a partition's guard accepts older tokens",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: writes under the token of another time",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_72", Bug: "a lost member's partitions are not reassigned",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: groups at rest",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_73", Bug: "a member releases partitions that it still works on",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: two at work on one",
		Package: "./sdk/servertest", Test: "TestPartitionsNeverOverlap",
	},
	{
		Name: "mutant_74", Bug: "members' weights are ignored",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: groups at rest",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_250", Bug: "small groups pile up on their first member",
		Fault: "F01", Workloads: "recipe-scenarios", Checker: "V1",
		Package: "./recipes/test", Test: "TestSmallGroupsSpread",
	},
	{
		Name: "mutant_251", Bug: "a member yields a partition whose call is still running",
		Fault: "F01", Workloads: "Partitions", Checker: "partition: two at work on one",
		Package: "./sdk/servertest", Test: "TestCallsNeverOverlap",
	},
	{
		Name: "mutant_252", Bug: "observers miss the first owner of a partition",
		Fault: "F01", Workloads: "recipe-scenarios", Checker: "V10",
		Package: "./recipes/test", Test: "TestPartitionsStayWithTheirOwners",
	},
	{
		Name: "mutant_75", Bug: "an urgent job does not wait for the running job of its group",
		Fault: "F01", Workloads: "Queues", Checker: "queue: two claims of a group",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_94", Bug: "a takeover leaves the instance with its former session",
		Fault: "F01", Workloads: "Registry", Checker: "a panic",
		Package: "./recipes/test", Test: "TestTakeOverInstance",
	},
	{
		Name: "mutant_95", Bug: "one job more than the limit runs",
		Fault: "F01", Workloads: "Queues", Checker: "too many claimed jobs",
		Package: "./recipes/test", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_96", Bug: "one job more than a lane's limit runs",
		Fault: "F01", Workloads: "Queues", Checker: "too many claimed jobs in a lane",
		Package: "./recipes/test", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_97", Bug: "a pause with an end stops no claim",
		Fault: "F01", Workloads: "Queues", Checker: "a claim during a pause",
		Package: "./recipes/test", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_98", Bug: "a grant after a wait takes no token",
		Fault: "F01", Workloads: "Queues", Checker: "more claims than the rate allows",
		Package: "./recipes/test", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_99", Bug: "an extension ignores the time limit",
		Fault: "F01", Workloads: "Queues", Checker: "a claim that outlasts its limit",
		Package: "./recipes/test", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_100", Bug: "an expired claim keeps its lane's slot",
		Fault: "F01", Workloads: "Queues", Checker: "the queue cannot be drained",
		Package: "./recipes/test", Test: "TestQueueFlowKeepsItsLimits",
	},
	{
		Name: "mutant_107", Bug: "expiry is three seconds late",
		Fault: "F01", Workloads: "Leases, Timers", Checker: "lease; timer",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_108", Bug: "the delay of a job is ignored",
		Fault: "F01", Workloads: "Queues, Timers", Checker: "queue; timer",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_109", Bug: "a lock-delay is half as long",
		Fault: "F01", Workloads: "Timers", Checker: "timer",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_110", Bug: "negative priorities count as 0",
		Fault: "F01", Workloads: "Queues", Checker: "the order of claims",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
	{
		Name: "mutant_112", Bug: "the backoff does not double",
		Fault: "F01", Workloads: "Timers", Checker: "timer",
		Package: "./recipes/test", Test: "TestTranscripts",
	},
}
