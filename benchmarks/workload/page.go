package workload

import "strings"

// Section is a table of RESULTS.md, with the text that explains it.
type Section struct {
	Title, Text string
	Workloads   []Workload
}

// Page returns the sections of RESULTS.md. They have the workloads that help to choose a system,
// including those that a peer wins.
func Page() []Section {
	all := All()
	section := func(title, names, text string) Section {
		s := Section{Title: title, Text: text}
		for name := range strings.FieldsSeq(names) {
			s.Workloads = append(s.Workloads, named(all, name))
		}
		return s
	}
	return []Section{
		section("Three nodes and a network", `2ms-put-leader-etcd 2ms-put-leader-etcd-tls-auth 2ms-put-follower-sdk 20ms-put-leader-etcd
			2ms-get-leader-etcd 20ms-get-leader-etcd 2ms-load-250 2ms-load-1000 2ms-load-4000 clients-500 failover-load failover-etcd`,
			"The time in a workload's name is the round trip between nodes. Those requests arrive at random, 500 a second unless noted\n"+
				"([plot](load-latency.svg)). CPU time is per request, for all nodes together. The failovers kill a process, whose sockets the\n"+
				"kernel closes. If a machine fails instead, both systems wait for the election timeout."),
		section("One unwell node of three", `unwell-disk-leader unwell-disk-follower unwell-cpu-leader unwell-cpu-follower unwell-links-leader unwell-links-follower
			unwell-space-leader unwell-space-follower unwell-hung-leader unwell-hung-follower`,
			"A client that knows all nodes starts 50 puts a second, with a timeout of 5 s. The figures are for seconds 10 to 14 of the\n"+
				"[fault](../docs/unwell.md). The round trip between nodes is 2 ms. etcd has no minimum of disk space, and uses a disk until it is full."),
		section("Locks and elections", `2ms-mutex mutex-32 mutex-256 lock-256 election-16 curator-lock-32
			redis-lock-1 redis-lock-256 postgres-lock-1 postgres-lock-256 postgres-mutex-32 python-lock typescript-lock
			java-curator-lock-1 java-curator-mutex-32 java-redisson-lock-1 java-redisson-mutex-32`,
			"One node unless noted. A handoff lasts from the start of an unlock until the next caller holds the lock. Redis locks with `SET NX`.\n"+
				"PostgreSQL's advisory locks are in memory only. Neither has a fencing token. The locks of redis-py and etcd3 poll."),
		section("Takeover after a crash", `takeover-lock curator-takeover-lock postgres-takeover-lock takeover-term takeover-job takeover-instance
			presence-cycle presence-mass`,
			"Each run sends SIGKILL to 34 small processes, one at a time. Sessions have a TTL of 10 s, and Conclave's have\n"+
				"[`release_on_disconnect`](../docs/takeover.md) with a grace period of 100 ms unless noted. Without it, or if the holder's machine fails, Conclave\n"+
				"waits for the TTL too. Conclave and etcd have three nodes with TLS and authentication. ZooKeeper and PostgreSQL (an advisory lock) have one, with neither."),
		section("Service registration", "curator-removal dns-10000",
			"A process with 30 instances is killed, and a watcher times their removal. Each has its own session with a TTL of 10 s, and without `release_on_disconnect`."),
		section("Heartbeats and deployments", "heartbeats holding deployment registrations",
			"One node unless noted. In etcd, a lock and an instance are leased keys. CPU and memory are those of all nodes together, and a deployment's CPU time is per replacement."),
		section("Job queues", `jetstream-0ms-enqueue jetstream-0ms-backlog-1 jetstream-0ms-backlog-16 jetstream-0ms-backlog-256
			jetstream-0ms-deep-256 jetstream-0ms-plain-ack-256 jetstream-0ms-wake
			jetstream-10ms-enqueue jetstream-10ms-backlog-1 jetstream-10ms-backlog-16 jetstream-10ms-backlog-256 jetstream-10ms-plain-ack-256 jetstream-10ms-wake
			bullmq-backlog-16 bullmq-limit pg-boss-limit river-backlog-256 django-wake django-backlog`,
			"Conclave and JetStream have three nodes; **BullMQ, pg-boss, River and django-tasks-db are not replicated**. The 10 ms in a name are the round trip between all nodes and the client.\n"+
				"JetStream's handlers wait for the confirmation of each ack (`DoubleAck`), except in the rows with its plain `Ack`, which nothing confirms. Conclave's\n"+
				"handlers do not wait, and its worker learns the outcome of each ack.\n"+
				"Handlers do nothing, except under the limit, which allows 400 jobs a second. django-tasks-db polls every 50 ms."),
		section("Outbox", "river-outbox-flow river-outbox-wake river-outbox-cpu",
			"Producers add jobs in PostgreSQL transactions. Only the latency is measured with the outbox's optional trigger."),
		section("Keys and watches", `put-1 put-64 nodes3-put-1 get-256 txn-256 etcd-client-put-256 etcd-client-get-256 lease-64
			watch-delay redis-get-1 redis-put-1 redis-put-8 postgres-get-1 postgres-put-1 postgres-put-64`,
			"One node unless noted. Gets are linearizable."),
		section("Each recipe in each client", "languages-1 languages-200",
			"One node, and one process with so many threads, tasks or handlers. Go's column has the time per operation, and the server's CPU time for it.\n"+
				"The other columns have the ratios to those two. A watch is opened for one put. Locks, terms and instances are taken and released without contention."),
		section("Footprint", "idle idle-3 bounds-steady bounds-overwrite bounds-overwrite-256 sessions shell-lock",
			"One node unless noted. Memory is resident memory, for all nodes together. Anonymous memory excludes mapped files: the program, and etcd's database.\n"+
				"Both systems have etcd's heartbeat interval of 100 ms. With its default of 60 ms, an idle Conclave needs more CPU time than shown."),
		section("Large operations", "kubernetes kubernetes-sustained bounds-compact bounds-delete backup",
			"One node unless noted. A stall is the longest concurrent put."),
	}
}
