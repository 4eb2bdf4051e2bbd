package rights

import (
	"encoding/base64"
	"fmt"
)

func encode(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// in makes a call as root in the cell's namespace.
func (c *cell) in(call, format string, args ...any) answer {
	return c.asRoot(call, `{"namespace":"`+c.namespace+`",`+fmt.Sprintf(format, args...)+`}`)
}

// surely is in for calls that must succeed.
func (c *cell) surely(call, format string, args ...any) answer {
	c.t.Helper()
	a := c.in(call, format, args...)
	if a.code != "" {
		c.t.Fatalf("%s for user %q at %q: %s", call, c.who.name, c.name, a.body)
	}
	return a
}

func (c *cell) mine() string   { return c.who.sessions[c.namespace] }
func (c *cell) theirs() string { return c.stranger.sessions[c.namespace] }

// The following bring about what calls are for.

func hasKey(c *cell) vars {
	a := c.surely("KVService/Put", `"key":%q,"value":{"text":"secret"}`, c.name)
	return vars{"revision": a.text("revision")}
}

func mutexOf(session func(*cell) string) func(c *cell) vars {
	return func(c *cell) vars {
		c.in("MutexService/BreakMutex", `"name":%q,"reason":"a test needs it","now":true`, c.name)
		a := c.surely("MutexService/AcquireMutex", `"name":%q,"leaseId":%q,"card":{"identity":"secret"}`, c.name, session(c))
		return vars{"token": a.text("token")}
	}
}

func freeMutex(c *cell) vars {
	c.in("MutexService/BreakMutex", `"name":%q,"reason":"a test needs it","now":true`, c.name)
	return vars{}
}

func termOf(session func(*cell) string) func(c *cell) vars {
	return func(c *cell) vars {
		c.in("ElectionService/HandOver", `"name":%q,"reason":"a test needs it","now":true`, c.name)
		a := c.surely("ElectionService/Campaign", `"name":%q,"leaseId":%q,"value":{"text":"secret"}`, c.name, session(c))
		return vars{"term": a.text("term")}
	}
}

func noTerm(c *cell) vars {
	c.in("ElectionService/HandOver", `"name":%q,"reason":"a test needs it","now":true`, c.name)
	return vars{}
}

// noRetry keeps failed jobs from changing their state while a test looks at it. So do the
// delays in the table.
const noRetry = `"backoff":{"initial":"3600s","max":"3600s"}`

func hasJob(c *cell) vars {
	a := c.surely("QueueService/Enqueue", `"queue":%q,"body":{"text":"secret"},"priority":1,`+noRetry, c.name)
	return vars{"job": a.text("jobId")}
}

func hasUniqueJob(c *cell) vars {
	c.surely("QueueService/Enqueue", `"queue":%q,"body":{"text":"secret"},"dedupId":"d",`+noRetry, c.name)
	return nil
}

func claimOf(session func(*cell) string) func(c *cell) vars {
	return func(c *cell) vars {
		c.surely("QueueService/Enqueue", `"queue":%q,"body":{"text":"secret"},`+noRetry, c.name)
		a := c.surely("QueueService/ClaimJobs", `"queue":%q,"leaseId":%q,"claimFor":"3600s"`, c.name, session(c))
		job := a.fields()["jobs"].([]any)[0].(map[string]any)
		return vars{"job": fmt.Sprint(job["jobId"]), "receipt": fmt.Sprint(job["receipt"])}
	}
}

func instanceOf(session func(*cell) string) func(c *cell) vars {
	return func(c *cell) vars {
		noInstance(c)
		c.surely("RegistryService/RegisterInstance", `"instance":{"service":%q,"id":"1","address":"secret","leaseId":%q}`, c.name, session(c))
		return vars{}
	}
}

func noInstance(c *cell) vars {
	c.in("RegistryService/DeregisterInstance", `"service":%q,"id":"1"`, c.name)
	return vars{}
}

func hasCounter(c *cell) vars {
	c.surely("CounterService/SetCounter", `"name":%q,"value":"4711"`, c.name)
	return vars{}
}

// fullCounter leaves no IDs: any that were given would be in the way of the next test.
func fullCounter(c *cell) vars {
	c.surely("CounterService/SetCounter", `"name":%q,"value":"9223372036854775807"`, c.name)
	return vars{}
}

func memberOf(session func(*cell) string) func(c *cell) vars {
	return func(c *cell) vars {
		noMembers(c)
		c.surely("PartitionService/JoinGroup", `"name":%q,"of":8,"leaseId":%q,"card":{"identity":"secret"}`, c.name, session(c))
		return vars{}
	}
}

func noMembers(c *cell) vars {
	for _, session := range []string{c.mine(), c.theirs()} {
		c.in("PartitionService/LeaveGroup", `"name":%q,"leaseId":%q`, c.name, session)
	}
	return vars{}
}

func hasSchedule(c *cell) vars {
	c.surely("ScheduleService/CreateSchedule", `"schedule":{"name":%q,"cron":"@yearly","job":{"queue":%[1]q,"body":{"text":"secret"}}},"replace":true`, c.name)
	return vars{}
}

// roundOf brings a session into a round of a barrier, alone.
func roundOf(session func(*cell) string) func(c *cell) vars {
	return func(c *cell) vars {
		noRound(c)
		a := c.surely("BarrierService/EnterBarrier", `"name":%q,"parties":1,"leaseId":%q,"waitForever":true,"card":{"identity":"secret"}`, c.name, session(c))
		return vars{"round": a.text("round")}
	}
}

func noRound(c *cell) vars {
	c.in("BarrierService/BreakBarrier", `"name":%q,"reason":"a test needs it"`, c.name)
	return vars{}
}

func hasRate(c *cell) vars {
	c.surely("RateService/SetRate", `"name":%q,"rate":{"tokens":4711}`, c.name)
	return vars{}
}

// freeRate leaves no tokens missing.
func freeRate(c *cell) vars {
	c.surely("RateService/SetRate", `"name":%q,"rate":{"tokens":100000000,"period":"0.001s"}`, c.name)
	return vars{}
}

// sessionOf opens another session of the caller or of somebody else, to which a key belongs.
func sessionOf(owner func(*cell) *identity) func(c *cell) vars {
	return func(c *cell) vars {
		id := c.session(owner(c), c.namespace)
		c.surely("KVService/Put", `"key":%q,"value":{"text":"secret"},"leaseId":%q`, c.name, id)
		return vars{"session": id}
	}
}

// idleSession opens a session of somebody else that has nothing yet.
func idleSession(c *cell) vars { return vars{"idle": c.session(c.stranger, c.namespace)} }

func theCaller(c *cell) *identity {
	if !c.who.user {
		return c.stranger
	}
	return c.who
}

func theStranger(c *cell) *identity { return c.stranger }

func hasUser(c *cell) vars {
	c.made++
	name := fmt.Sprint("somebody", c.made)
	c.must("AuthService/AddRole", `{"name":"`+name+`"}`)
	c.must("AuthService/GrantPermission", `{"role":"`+name+`","permission":{"thing":"key","name":"hidden","rights":["read"]}}`)
	c.must("AuthService/AddUser", `{"name":"`+name+`","roles":["`+name+`"]}`)
	return vars{"user": name}
}

func hasNamespace(c *cell) vars {
	c.made++
	name := fmt.Sprint("space", c.made)
	c.must("NamespaceService/CreateNamespace", `{"name":"`+name+`"}`)
	return vars{"space": name}
}

// native is what the calls of the native API need.
var native = []row{
	{call: "conclave.v1.KVService/Put", body: `{"key":"$name","value":{"text":"secret"}}`, needs: "write key"},
	{call: "conclave.v1.KVService/Put", body: `{"key":"$name","value":{"text":"secret"},"previous":true}`, needs: "write key; read key", before: hasKey, shows: "secret"},
	{call: "conclave.v1.KVService/Put", body: `{"key":"$name","value":{"text":"secret"},"leaseId":"$mine"}`, needs: "write key"},
	{call: "conclave.v1.KVService/Put", body: `{"key":"$name","value":{"text":"secret"},"leaseId":"$theirs"}`, needs: "write key; admin lease"},
	{call: "conclave.v1.KVService/Put", body: `{"key":"$name","value":{"text":"secret"},"guards":[{"mutex":{"name":"$name","token":"$token"}}]}`,
		needs: "write key; read mutex", before: mutexOf((*cell).theirs)},
	{call: "conclave.v1.KVService/Put", body: `{"key":"$name","value":{"text":"secret"},"guards":[{"election":{"name":"$name","term":"$term"}}]}`,
		needs: "write key; read election", before: termOf((*cell).theirs)},
	{call: "conclave.v1.KVService/Put", body: `{"key":"$name","value":{"text":"secret"},"guards":[{"claim":{"queue":"$name","jobId":"$job","receipt":"$receipt"}}]}`,
		needs: "write key; read queue", before: claimOf((*cell).theirs)},
	{call: "conclave.v1.KVService/Get", body: `{"key":"$name"}`, needs: "read key", before: hasKey, shows: "secret"},
	{call: "conclave.v1.KVService/Get", body: `{"key":"$name","serializable":true}`, needs: "read key", before: hasKey, shows: "secret"},
	{call: "conclave.v1.KVService/Get", body: `{"key":"$name","revision":"$revision"}`, needs: "read key", before: hasKey, shows: "secret"},
	{call: "conclave.v1.KVService/Range", body: `{"span":{"key":"$name"}}`, needs: "read key", before: hasKey, shows: "secret"},
	{call: "conclave.v1.KVService/Range", body: `{"span":{"key":"b/","prefix":true}}`, needs: "read key prefix"},
	{call: "conclave.v1.KVService/Range", body: `{"span":{"key":"b/","end":"b0"},"countOnly":true}`, needs: "read key prefix"},
	{call: "conclave.v1.KVService/Range", body: `{"span":{"key":"$name","fromKey":true},"limit":1}`, needs: "read key on", before: hasKey, shows: "secret"},
	{call: "conclave.v1.KVService/Range", body: `{"span":{"prefix":true},"keysOnly":true}`, needs: "read key all"},
	{call: "conclave.v1.UndoService/RevertKeys", body: `{"prefix":"b/","toRevision":"$revision","dryRun":true}`, needs: "read key prefix", before: hasKey},
	{call: "conclave.v1.KVService/Delete", body: `{"span":{"key":"$name"}}`, needs: "write key", before: hasKey, shows: `"deleted":"1"`},
	{call: "conclave.v1.KVService/Delete", body: `{"span":{"key":"$name"},"previous":true}`, needs: "write key; read key", before: hasKey, shows: "secret"},
	{call: "conclave.v1.KVService/Delete", body: `{"span":{"key":"b/","prefix":true}}`, needs: "write key prefix", before: hasKey},
	{call: "conclave.v1.KVService/Delete", body: `{"span":{"key":"b/","end":"b0"},"previous":true}`, needs: "write key prefix; read key prefix", before: hasKey},
	{call: "conclave.v1.KVService/Txn", body: `{"success":[{"range":{"span":{"key":"$name"}}}]}`, needs: "read key", before: hasKey, shows: "secret"},
	{call: "conclave.v1.KVService/Txn", body: `{"compares":[{"span":{"key":"$name"},"target":"COMPARE_TARGET_VALUE","operator":"COMPARE_OPERATOR_EQUAL","value":{"text":"secret"}}]}`,
		needs: "read key", before: hasKey, shows: "true"},
	{call: "conclave.v1.KVService/Txn", body: `{"success":[{"put":{"key":"$name","value":{"text":"secret"}}}]}`, needs: "write key"},
	{call: "conclave.v1.KVService/Txn", body: `{"success":[{"put":{"key":"$name","value":{"text":"secret"}}}],"failure":[{"range":{"span":{"key":"d"}}}]}`,
		needs: "write key; read key d"},
	{call: "conclave.v1.KVService/Txn", body: `{"success":[{"txn":{"compares":[{"span":{"key":"d"},"target":"COMPARE_TARGET_VERSION","operator":"COMPARE_OPERATOR_LESS","number":"0"}],
		"success":[{"delete":{"span":{"key":"$name"},"previous":true}}]}}]}`, needs: "read key d; write key; read key", before: hasKey},
	{call: "conclave.v1.KVService/Txn", body: `{"success":[{"enqueue":{"queue":"$name","body":{"text":"secret"}}}]}`, needs: "write queue"},
	{call: "conclave.v1.KVService/Txn", body: `{"success":[{"claimJobs":{"queue":"$name","leaseId":"$mine","claimFor":"3600s"}}]}`, needs: "read queue; write queue", before: hasJob, shows: "secret"},
	{call: "conclave.v1.KVService/Txn", body: `{"success":[{"claimJobs":{"queue":"$name","leaseId":"$theirs","claimFor":"3600s"}}]}`, needs: "read queue; write queue; admin lease", before: hasJob, shows: "secret"},
	{call: "conclave.v1.KVService/Txn", body: `{"success":[{"ackJob":{"queue":"$name","jobId":"$job","receipt":"$receipt"}}]}`, needs: "admin queue", before: claimOf((*cell).theirs)},
	{call: "conclave.v1.KVService/Txn", body: `{"success":[{"nackJob":{"delay":"3600s","queue":"$name","jobId":"$job","receipt":"$receipt"}}]}`, needs: "admin queue", before: claimOf((*cell).theirs)},
	{call: "conclave.v1.KVService/Compact", body: `{"revision":"$revision"}`, needs: "admin key all", before: hasKey},

	{call: "conclave.v1.LeaseService/GrantLease", body: `{"ttl":"86400s"}`, needs: "insider"},
	{call: "conclave.v1.KVService/Txn", body: `{}`, needs: "insider"},
	{call: "conclave.v1.LeaseService/CancelRequest", body: `{"request":{"client":"$name-$mine","sequence":"1"}}`, needs: "insider"},
	{call: "conclave.v1.LeaseService/RenewLease", body: `{"leaseId":"$mine"}`, needs: "user"},
	{call: "conclave.v1.LeaseService/RenewLease", body: `{"leaseId":"$theirs"}`, needs: "admin lease"},
	{call: "conclave.v1.LeaseService/RevokeLease", body: `{"leaseId":"$session","reason":"not $mine"}`, needs: "user", before: sessionOf(theCaller)},
	{call: "conclave.v1.LeaseService/RevokeLease", body: `{"leaseId":"$session"}`, needs: "admin lease", or: "write key", before: sessionOf(theStranger)},
	{call: "conclave.v1.LeaseService/RevokeLease", body: `{"leaseId":"$idle"}`, needs: "admin lease", before: idleSession},
	{call: "conclave.v1.LeaseService/AbandonLease", body: `{"leaseId":"$session"}`, needs: "user", before: sessionOf(theCaller), own: true},
	{call: "conclave.v1.LeaseService/AbandonLease", body: `{"leaseId":"$idle"}`, needs: "admin lease", before: idleSession},
	{call: "conclave.v1.LeaseService/ExtendTimeLimit", body: `{"grants":[{"kind":"KIND_MUTEX","name":"$name","token":"$token"}]}`, needs: "write mutex", before: mutexOf((*cell).mine), own: true},
	{call: "conclave.v1.LeaseService/ExtendTimeLimit", body: `{"grants":[{"kind":"KIND_MUTEX","name":"$name","token":"$token"}]}`, needs: "admin mutex", before: mutexOf((*cell).theirs)},
	{call: "conclave.v1.LeaseService/ExtendTimeLimit", body: `{"grants":[{"kind":"KIND_ELECTION","name":"$name","token":"$term"}]}`, needs: "write election", before: termOf((*cell).mine), own: true},
	{call: "conclave.v1.LeaseService/ExtendTimeLimit", body: `{"grants":[{"kind":"KIND_ELECTION","name":"$name","token":"$term"}]}`, needs: "admin election", before: termOf((*cell).theirs)},
	{call: "conclave.v1.LeaseService/GetLease", body: `{"leaseId":"$mine"}`, needs: "user", shows: "secret"},
	{call: "conclave.v1.LeaseService/GetLease", body: `{"leaseId":"$theirs"}`, needs: "read lease", shows: "secret"},
	{call: "conclave.v1.LeaseService/GetLease", body: `{"leaseId":"$session","keys":true}`, needs: "read lease; read key", before: sessionOf(theStranger), shows: "b"},
	{call: "conclave.v1.LeaseService/ListLeases", body: `{"limit":1000}`, needs: "user", item: `"$theirs"`, lists: "read lease"},
	{call: "conclave.v1.LeaseService/WatchLease", body: `{"leaseId":"$mine"}`, needs: "user"},
	{call: "conclave.v1.LeaseService/WatchLease", body: `{"leaseId":"$theirs"}`, needs: "read lease"},

	{call: "conclave.v1.MutexService/AcquireMutex", body: `{"name":"$name","leaseId":"$mine"}`, needs: "write mutex", before: freeMutex},
	{call: "conclave.v1.MutexService/AcquireMutex", body: `{"name":"$name","leaseId":"$theirs"}`, needs: "write mutex; admin lease", before: freeMutex},
	{call: "conclave.v1.MutexService/AcquireMutex", body: `{"name":"$name","leaseId":"$mine"}`, needs: "write mutex", before: mutexOf((*cell).theirs), fails: "aborted", item: "secret", lists: "read mutex"},
	{call: "conclave.v1.MutexService/ReleaseMutex", body: `{"name":"$name","token":"$token","requestId":{"client":"of $mine and $new","sequence":"1"}}`, needs: "user", before: mutexOf((*cell).mine)},
	{call: "conclave.v1.MutexService/ReleaseMutex", body: `{"name":"$name","token":"$token"}`, needs: "admin mutex", before: mutexOf((*cell).theirs)},
	{call: "conclave.v1.MutexService/CancelAcquire", body: `{"name":"$name","leaseId":"$mine"}`, needs: "user", before: mutexOf((*cell).mine), fails: "not_found"},
	{call: "conclave.v1.MutexService/CancelAcquire", body: `{"name":"$name","leaseId":"$theirs"}`, needs: "admin mutex", before: mutexOf((*cell).theirs), fails: "not_found"},
	{call: "conclave.v1.MutexService/BreakMutex", body: `{"name":"$name","reason":"stuck"}`, needs: "admin mutex", before: mutexOf((*cell).theirs), shows: "secret"},
	{call: "conclave.v1.MutexService/GetMutex", body: `{"name":"$name"}`, needs: "read mutex", before: mutexOf((*cell).theirs), shows: "secret"},
	{call: "conclave.v1.MutexService/AcquireLocks", body: `{"parts":[{"name":"$name","units":"1"}],"leaseId":"$mine","ask":"1"}`, needs: "write mutex", before: freeMutex},
	{call: "conclave.v1.MutexService/AcquireLocks", body: `{"parts":[{"name":"$name"}],"leaseId":"$theirs","ask":"1"}`, needs: "write mutex; admin lease", before: freeMutex},
	{call: "conclave.v1.MutexService/ReleaseLocks", body: `{"holds":[{"name":"$name","token":"$token"}],"requestId":{"client":"of $mine and $new","sequence":"1"}}`, needs: "user", before: mutexOf((*cell).mine)},
	{call: "conclave.v1.MutexService/ReleaseLocks", body: `{"holds":[{"name":"$name","token":"$token"}]}`, needs: "admin mutex", before: mutexOf((*cell).theirs)},
	{call: "conclave.v1.MutexService/CancelLocks", body: `{"leaseId":"$mine","ask":"9","names":["$name"]}`, needs: "user", before: mutexOf((*cell).mine), fails: "not_found"},
	{call: "conclave.v1.MutexService/CancelLocks", body: `{"leaseId":"$theirs","ask":"9","names":["$name"]}`, needs: "admin mutex", before: mutexOf((*cell).theirs), fails: "not_found"},
	{call: "conclave.v1.MutexService/ChangeLock", body: `{"hold":{"name":"$name","token":"$token"},"requestId":{"client":"of $mine and $new","sequence":"1"}}`, needs: "write mutex", before: mutexOf((*cell).mine)},
	{call: "conclave.v1.MutexService/ChangeLock", body: `{"hold":{"name":"$name","token":"$token"}}`, needs: "admin mutex", before: mutexOf((*cell).theirs)},
	{call: "conclave.v1.MutexService/SetMutexLimit", body: `{"name":"$name","remove":true}`, needs: "admin mutex"},
	{call: "conclave.v1.MutexService/ListMutexes", body: `{}`, needs: "user", before: mutexOf((*cell).theirs), item: `"name":"$name"`, lists: "read mutex"},

	{call: "conclave.v1.ElectionService/Campaign", body: `{"name":"$name","leaseId":"$mine","value":{"text":"secret"}}`, needs: "write election", before: noTerm},
	{call: "conclave.v1.ElectionService/Campaign", body: `{"name":"$name","leaseId":"$theirs","value":{"text":"secret"}}`, needs: "write election; admin lease", before: noTerm},
	{call: "conclave.v1.ElectionService/Campaign", body: `{"name":"$name","leaseId":"$mine"}`, needs: "write election", before: termOf((*cell).theirs), fails: "aborted", item: "secret", lists: "read election"},
	{call: "conclave.v1.ElectionService/Proclaim", body: `{"name":"$name","term":"$term","value":{"text":"secret of $mine"}}`, needs: "write election", before: termOf((*cell).mine)},
	{call: "conclave.v1.ElectionService/Proclaim", body: `{"name":"$name","term":"$term","value":{"text":"secret"}}`, needs: "admin election", before: termOf((*cell).theirs)},
	{call: "conclave.v1.ElectionService/Resign", body: `{"name":"$name","term":"$term","requestId":{"client":"of $mine and $new","sequence":"1"}}`, needs: "user", before: termOf((*cell).mine)},
	{call: "conclave.v1.ElectionService/Resign", body: `{"name":"$name","term":"$term"}`, needs: "admin election", before: termOf((*cell).theirs)},
	{call: "conclave.v1.ElectionService/CancelCampaign", body: `{"name":"$name","leaseId":"$mine"}`, needs: "user", before: termOf((*cell).mine), fails: "not_found"},
	{call: "conclave.v1.ElectionService/CancelCampaign", body: `{"name":"$name","leaseId":"$theirs"}`, needs: "admin election", before: termOf((*cell).theirs), fails: "not_found"},
	{call: "conclave.v1.ElectionService/HandOver", body: `{"name":"$name","reason":"stuck"}`, needs: "admin election", before: termOf((*cell).theirs)},
	{call: "conclave.v1.ElectionService/GetElection", body: `{"name":"$name"}`, needs: "read election", before: termOf((*cell).theirs), shows: "secret"},
	{call: "conclave.v1.ElectionService/GetElection", body: `{"name":"$name","wait":"60s"}`, needs: "read election", before: termOf((*cell).theirs), shows: "secret"},
	{call: "conclave.v1.ElectionService/ListElections", body: `{}`, needs: "user", before: termOf((*cell).theirs), item: `"name":"$name"`, lists: "read election"},
	{call: "conclave.v1.ElectionService/ObserveElection", body: `{"name":"$name"}`, needs: "read election", before: termOf((*cell).theirs), shows: "secret"},

	{call: "conclave.v1.QueueService/Enqueue", body: `{"queue":"$name","body":{"text":"secret"}}`, needs: "write queue"},
	{call: "conclave.v1.QueueService/ClaimJobs", body: `{"queue":"$name","leaseId":"$mine","claimFor":"3600s"}`, needs: "read queue; write queue", before: hasJob, shows: "secret"},
	{call: "conclave.v1.QueueService/ClaimJobs", body: `{"queue":"$name","leaseId":"$theirs","claimFor":"3600s"}`, needs: "read queue; write queue; admin lease", before: hasJob, shows: "secret"},
	{call: "conclave.v1.QueueService/ExtendClaim", body: `{"queue":"$name","jobId":"$job","receipt":"$receipt","note":"$mine"}`, needs: "write queue", before: claimOf((*cell).mine)},
	{call: "conclave.v1.QueueService/ExtendClaim", body: `{"queue":"$name","jobId":"$job","receipt":"$receipt"}`, needs: "admin queue", before: claimOf((*cell).theirs)},
	{call: "conclave.v1.QueueService/AckJob", body: `{"queue":"$name","jobId":"$job","receipt":"$receipt","result":{"text":"$mine"}}`, needs: "write queue", before: claimOf((*cell).mine)},
	{call: "conclave.v1.QueueService/AckJob", body: `{"queue":"$name","jobId":"$job","receipt":"$receipt"}`, needs: "admin queue", before: claimOf((*cell).theirs)},
	{call: "conclave.v1.QueueService/AckJob", body: `{"queue":"$name","jobId":"$job","receipt":"1"}`, needs: "write queue", before: claimOf((*cell).theirs), fails: "failed_precondition", item: "secret", lists: "read queue"},
	{call: "conclave.v1.QueueService/NackJob", body: `{"delay":"3600s","queue":"$name","jobId":"$job","receipt":"$receipt","reason":"$mine"}`, needs: "write queue", before: claimOf((*cell).mine)},
	{call: "conclave.v1.QueueService/NackJob", body: `{"delay":"3600s","queue":"$name","jobId":"$job","receipt":"$receipt"}`, needs: "admin queue", before: claimOf((*cell).theirs)},
	{call: "conclave.v1.QueueService/BuryJob", body: `{"queue":"$name","jobId":"$job","receipt":"$receipt","reason":"$mine"}`, needs: "write queue", before: claimOf((*cell).mine)},
	{call: "conclave.v1.QueueService/BuryJob", body: `{"queue":"$name","jobId":"$job","receipt":"$receipt"}`, needs: "admin queue", before: claimOf((*cell).theirs)},
	{call: "conclave.v1.QueueService/BuryJob", body: `{"queue":"$name","jobId":"$job"}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.QueueService/KickJobs", body: `{"queue":"$name","limit":1}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.QueueService/CancelJob", body: `{"queue":"$name","jobId":"$job"}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.QueueAdminService/KickSelectedJobs", body: `{"queue":"$name","state":"JOB_STATE_DEAD"}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.QueueAdminService/KickSelectedJobs", body: `{"queue":"$name","jobIds":["$job"]}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.QueueAdminService/CancelJobs", body: `{"queue":"$name","jobIds":["$job"]}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.QueueAdminService/PurgeQueue", body: `{"queue":"$name"}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.QueueFlowService/SetQueuePolicy", body: `{"queue":"$name","maxRunning":"1"}`, needs: "admin queue"},
	{call: "conclave.v1.QueueFlowService/PauseQueue", body: `{"queue":"$name"}`, needs: "admin queue"},
	{call: "conclave.v1.QueueFlowService/ResumeQueue", body: `{"queue":"$name"}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.QueueService/CancelJob", body: `{"queue":"$name","dedupId":"d"}`, needs: "read queue; write queue", before: hasUniqueJob},
	{call: "conclave.v1.JobService/WaitJob", body: `{"queue":"$name","jobId":"$job"}`, needs: "read queue", before: hasJob, shows: "PENDING"},
	{call: "conclave.v1.JobService/WaitJob", body: `{"queue":"$name","dedupId":"d","wait":"0.001s"}`, needs: "read queue", before: hasUniqueJob, shows: "PENDING"},
	{call: "conclave.v1.LaneService/PauseLane", body: `{"queue":"$name","lane":"l"}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.LaneService/ResumeLane", body: `{"queue":"$name","lane":"l"}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.LaneService/PurgeLane", body: `{"queue":"$name","lane":"l"}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.QueueFlowService/ListLanes", body: `{"queue":"$name"}`, needs: "read queue", before: hasJob, shows: "ready"},
	{call: "conclave.v1.QueueAdminService/DeleteQueue", body: `{"queue":"$name"}`, needs: "admin queue", before: hasJob},
	{call: "conclave.v1.QueueService/CancelClaim", body: `{"queue":"$name","leaseId":"$mine"}`, needs: "user", before: hasJob, fails: "not_found"},
	{call: "conclave.v1.QueueService/CancelClaim", body: `{"queue":"$name","leaseId":"$theirs"}`, needs: "admin queue", before: hasJob, fails: "not_found"},
	{call: "conclave.v1.QueueService/GetJob", body: `{"queue":"$name","jobId":"$job"}`, needs: "read queue", before: hasJob, shows: "secret"},
	{call: "conclave.v1.QueueService/PeekJobs", body: `{"queue":"$name","limit":1}`, needs: "read queue", before: hasJob, shows: "secret"},
	{call: "conclave.v1.QueueService/GetQueue", body: `{"queue":"$name"}`, needs: "read queue", before: hasJob, shows: "ready"},
	{call: "conclave.v1.QueueService/ListQueues", body: `{}`, needs: "user", before: hasJob, item: `"queue":"$name"`, lists: "read queue"},

	{call: "conclave.v1.CounterService/AddCounter", body: `{"name":"$name","delta":"1"}`, needs: "write counter"},
	{call: "conclave.v1.CounterService/SetCounter", body: `{"name":"$name","value":"4711"}`, needs: "write counter"},
	{call: "conclave.v1.CounterService/TakeIds", body: `{"name":"$name"}`, needs: "write counter", before: fullCounter, fails: "out_of_range"},
	{call: "conclave.v1.CounterAdminService/DeleteCounters", body: `{"name":"$name"}`, needs: "write counter"},
	{call: "conclave.v1.CounterAdminService/DeleteCounters", body: `{"name":"$name","prefix":true}`, needs: "write counter"},
	{call: "conclave.v1.CounterAdminService/DeleteCounters", body: `{"name":"$name","force":true}`, needs: "admin counter"},
	{call: "conclave.v1.CounterService/AwaitCounter", body: `{"name":"$name","leaseId":"$mine","atLeast":"4711"}`, needs: "read counter", before: hasCounter, shows: "4711"},
	{call: "conclave.v1.CounterService/AwaitCounter", body: `{"name":"$name","leaseId":"$theirs","atLeast":"4711"}`, needs: "read counter; admin lease", before: hasCounter, shows: "4711"},
	{call: "conclave.v1.CounterService/CancelAwait", body: `{"name":"$name","leaseId":"$mine"}`, needs: "user", fails: "not_found"},
	{call: "conclave.v1.CounterService/CancelAwait", body: `{"name":"$name","leaseId":"$theirs"}`, needs: "admin counter", fails: "not_found"},
	{call: "conclave.v1.CounterService/GetCounter", body: `{"name":"$name"}`, needs: "read counter", before: hasCounter, shows: "4711"},
	{call: "conclave.v1.BarrierService/EnterBarrier", body: `{"name":"$name","parties":1,"leaseId":"$mine","waitForever":true}`, needs: "write barrier", before: noRound},
	{call: "conclave.v1.BarrierService/EnterBarrier", body: `{"name":"$name","parties":1,"leaseId":"$theirs","waitForever":true}`, needs: "write barrier; admin lease", before: noRound},
	{call: "conclave.v1.BarrierService/LeaveBarrier", body: `{"name":"$name","round":"$round","leaseId":"$mine"}`, needs: "user", before: roundOf((*cell).mine)},
	{call: "conclave.v1.BarrierService/LeaveBarrier", body: `{"name":"$name","round":"$round","leaseId":"$theirs"}`, needs: "admin barrier", before: roundOf((*cell).theirs)},
	{call: "conclave.v1.BarrierService/CancelBarrier", body: `{"name":"$name","leaseId":"$mine"}`, needs: "user", fails: "not_found"},
	{call: "conclave.v1.BarrierService/CancelBarrier", body: `{"name":"$name","leaseId":"$theirs"}`, needs: "admin barrier", fails: "not_found"},
	{call: "conclave.v1.BarrierService/BreakBarrier", body: `{"name":"$name","reason":"stuck"}`, needs: "admin barrier", before: roundOf((*cell).theirs)},
	{call: "conclave.v1.BarrierService/GetBarrier", body: `{"name":"$name"}`, needs: "read barrier", before: roundOf((*cell).theirs), shows: "secret"},
	{call: "conclave.v1.BarrierService/ListBarriers", body: `{}`, needs: "user", before: roundOf((*cell).theirs), item: `"name":"$name"`, lists: "read barrier"},
	{call: "conclave.v1.CounterService/ListCounters", body: `{}`, needs: "user", before: hasCounter, item: `"name":"$name"`, lists: "read counter"},

	{call: "conclave.v1.PartitionService/JoinGroup", body: `{"name":"$name","of":8,"leaseId":"$mine"}`, needs: "write partition", before: noMembers},
	{call: "conclave.v1.PartitionService/JoinGroup", body: `{"name":"$name","of":8,"leaseId":"$theirs"}`, needs: "write partition; admin lease", before: noMembers},
	{call: "conclave.v1.PartitionService/LeaveGroup", body: `{"name":"$name","leaseId":"$mine"}`, needs: "user", before: memberOf((*cell).mine)},
	{call: "conclave.v1.PartitionService/LeaveGroup", body: `{"name":"$name","leaseId":"$theirs"}`, needs: "admin partition", before: memberOf((*cell).theirs)},
	{call: "conclave.v1.PartitionService/YieldPartitions", body: `{"name":"$name","leaseId":"$mine","partitions":[{"token":1}]}`, needs: "write partition", before: memberOf((*cell).mine), fails: "failed_precondition"},
	{call: "conclave.v1.PartitionService/YieldPartitions", body: `{"name":"$name","leaseId":"$theirs","partitions":[{"token":1}]}`, needs: "admin partition", before: memberOf((*cell).theirs), fails: "failed_precondition"},
	{call: "conclave.v1.PartitionService/YieldPartitions", body: `{"name":"$name","leaseId":"$mine","leaving":true}`, needs: "user", before: memberOf((*cell).mine)},
	{call: "conclave.v1.PartitionService/YieldPartitions", body: `{"name":"$name","leaseId":"$theirs","leaving":true}`, needs: "admin partition", before: memberOf((*cell).theirs)},
	{call: "conclave.v1.PartitionService/BreakMembership", body: `{"name":"$name","leaseId":"$theirs","reason":"stuck"}`, needs: "admin partition", before: memberOf((*cell).theirs)},
	{call: "conclave.v1.PartitionService/GetGroup", body: `{"name":"$name"}`, needs: "read partition", before: memberOf((*cell).theirs), shows: "secret"},
	{call: "conclave.v1.PartitionService/ObserveGroup", body: `{"name":"$name","of":8}`, needs: "read partition", before: memberOf((*cell).theirs)},
	{call: "conclave.v1.PartitionService/ListGroups", body: `{}`, needs: "user", before: memberOf((*cell).theirs), item: `"name":"$name"`, lists: "read partition"},

	{call: "conclave.v1.ScheduleService/CreateSchedule", body: `{"schedule":{"name":"$name","cron":"@daily","job":{"queue":"$name"}},"replace":true}`, needs: "write queue"},
	{call: "conclave.v1.ScheduleService/DeleteSchedule", body: `{"name":"$name"}`, needs: "write queue", before: hasSchedule},
	{call: "conclave.v1.ScheduleService/PauseSchedule", body: `{"name":"$name"}`, needs: "write queue", before: hasSchedule},
	{call: "conclave.v1.ScheduleService/RunSchedule", body: `{"name":"$name"}`, needs: "write queue", before: hasSchedule},
	{call: "conclave.v1.ScheduleService/GetSchedule", body: `{"name":"$name"}`, needs: "read queue", before: hasSchedule, shows: "secret"},
	{call: "conclave.v1.ScheduleService/ListSchedules", body: `{}`, needs: "user", before: hasSchedule, item: `"name":"$name"`, lists: "read queue"},

	{call: "conclave.v1.RateService/TakeRate", body: `{"name":"$name","rate":{"tokens":1}}`, needs: "write rate", before: freeRate},
	{call: "conclave.v1.RateWaitService/CancelRate", body: `{"name":"$name","reservation":"1-1"}`, needs: "write rate"},
	{call: "conclave.v1.RateService/SetRate", body: `{"name":"$name","rate":{"tokens":7}}`, needs: "admin rate", before: freeRate},
	{call: "conclave.v1.RateService/GetRate", body: `{"name":"$name"}`, needs: "read rate", before: hasRate, shows: `"burst":"4711"`},
	{call: "conclave.v1.RateService/ListRates", body: `{}`, needs: "user", before: hasRate, item: `"name":"$name"`, lists: "read rate"},

	{call: "conclave.v1.RegistryService/RegisterInstance", body: `{"instance":{"service":"$name","id":"1","address":"secret","leaseId":"$mine"}}`, needs: "write service", before: noInstance},
	{call: "conclave.v1.RegistryService/RegisterInstance", body: `{"instance":{"service":"$name","id":"1","address":"secret","leaseId":"$theirs"}}`, needs: "write service; admin lease", before: noInstance},
	{call: "conclave.v1.RegistryService/RegisterInstance", body: `{"instance":{"service":"$name","id":"1","address":"here","leaseId":"$mine"}}`, needs: "write service", before: instanceOf((*cell).theirs), fails: "already_exists", item: "secret", lists: "read service"},
	{call: "conclave.v1.RegistryService/UpdateInstance", body: `{"service":"$name","id":"1","leaseId":"$mine","weight":7}`, needs: "write service", before: instanceOf((*cell).mine)},
	{call: "conclave.v1.RegistryService/UpdateInstance", body: `{"service":"$name","id":"1","leaseId":"$theirs","weight":7}`, needs: "admin service", before: instanceOf((*cell).theirs)},
	{call: "conclave.v1.RegistryService/UpdateInstance", body: `{"service":"$name","id":"1","weight":7}`, needs: "admin service", before: instanceOf((*cell).theirs)},
	{call: "conclave.v1.RegistryService/DeregisterInstance", body: `{"service":"$name","id":"1","leaseId":"$mine"}`, needs: "user", before: instanceOf((*cell).mine)},
	{call: "conclave.v1.RegistryService/DeregisterInstance", body: `{"service":"$name","id":"1","leaseId":"$theirs"}`, needs: "admin service", before: instanceOf((*cell).theirs)},
	{call: "conclave.v1.RegistryService/DeregisterInstance", body: `{"service":"$name","id":"1"}`, needs: "admin service", before: instanceOf((*cell).theirs)},
	{call: "conclave.v1.RegistryService/ListInstances", body: `{"service":"$name"}`, needs: "read service", before: instanceOf((*cell).theirs), shows: "secret"},
	{call: "conclave.v1.RegistryService/ListInstances", body: `{}`, needs: "user", before: instanceOf((*cell).theirs), item: `"service":"$name"`, lists: "read service"},
	{call: "conclave.v1.RegistryService/ListInstances", body: `{"service":"$name","wait":"60s"}`, needs: "read service", before: instanceOf((*cell).theirs), shows: "secret"},
	{call: "conclave.v1.RegistryService/ListServices", body: `{}`, needs: "user", before: instanceOf((*cell).theirs), item: `"service":"$name"`, lists: "read service"},
	{call: "conclave.v1.RegistryService/WatchInstances", body: `{"service":"$name"}`, needs: "read service", before: instanceOf((*cell).theirs), shows: "secret"},
	{call: "conclave.v1.RegistryService/WatchInstances", body: `{}`, needs: "read service all", before: instanceOf((*cell).theirs), shows: "secret"},

	{call: "conclave.v1.WatchService/Watch", body: `{"span":{"key":"$name"},"startRevision":"$revision"}`, needs: "read key", before: hasKey, shows: "secret"},
	{call: "conclave.v1.WatchService/Watch", body: `{"span":{"key":"$name","fromKey":true},"startRevision":"$revision"}`, needs: "read key on", before: hasKey, shows: "secret"},
	{call: "conclave.v1.WatchService/PollWatch", body: `{"span":{"key":"$name"},"startRevision":"$revision","wait":"60s"}`, needs: "read key", before: hasKey, shows: "secret"},
	{call: "conclave.v1.WatchService/PollWatch", body: `{"span":{"prefix":true},"startRevision":"$revision","wait":"60s"}`, needs: "read key all", before: hasKey, shows: "secret"},

	{call: "conclave.v1.InspectService/GetOverview", body: `{}`, needs: "user", shows: "readAt"},
	{call: "conclave.v1.InspectService/SearchResources", body: `{"kind":"RESOURCE_KIND_MUTEX"}`, needs: "user", before: mutexOf((*cell).theirs), item: `"name":"$name"`, lists: "read mutex"},
	{call: "conclave.v1.InspectService/SearchResources", body: `{"kind":"RESOURCE_KIND_QUEUE"}`, needs: "user", before: hasJob, item: `"name":"$name"`, lists: "read queue"},
	{call: "conclave.v1.InspectService/Explain", body: `{"name":"$name","kind":"RESOURCE_KIND_MUTEX"}`, needs: "read mutex", before: mutexOf((*cell).theirs), shows: "secret"},
	{call: "conclave.v1.InspectService/Explain", body: `{"name":"$name","kind":"RESOURCE_KIND_ELECTION"}`, needs: "read election", before: termOf((*cell).theirs), shows: "sentences"},
	{call: "conclave.v1.InspectService/Explain", body: `{"name":"$name","kind":"RESOURCE_KIND_QUEUE","part":"$job"}`, needs: "read queue", before: hasJob, shows: "sentences"},
	{call: "conclave.v1.InspectService/GetHistory", body: `{"name":"$name"}`, needs: "user", before: mutexOf((*cell).theirs), item: `"name":"$name"`, lists: "read mutex"},
	{call: "conclave.v1.InspectService/ListContendedLocks", body: `{}`, needs: "user", shows: "coverage"},
	{call: "conclave.v1.InspectService/ListHolds", body: `{"name":"$name"}`, needs: "read mutex", shows: "recordedSince"},
	{call: "conclave.v1.InspectService/ListPossessions", body: `{"leaseId":"$mine"}`, needs: "user", shows: "secret"},
	{call: "conclave.v1.InspectService/ListPossessions", body: `{"leaseId":"$session"}`, needs: "read lease", before: sessionOf(theStranger), item: `"name":"$name"`, lists: "read key"},
	{call: "conclave.v1.InspectService/GetSeries", body: `{}`, needs: "user", shows: "step"},
	{call: "conclave.v1.InspectService/GetSeries", body: `{"queue":"$name"}`, needs: "read queue", before: hasJob, shows: "step"},
	{call: "conclave.v1.InspectService/SearchJobs", body: `{"queue":"$name","bodyLimit":10}`, needs: "read queue", before: hasJob, shows: "secret"},
	{call: "conclave.v1.InspectService/GroupDeadJobs", body: `{"queue":"$name"}`, needs: "read queue", before: hasJob, shows: "lastJobId"},
	{call: "conclave.v1.InspectService/ListWorkers", body: `{"queue":"$name"}`, needs: "read queue", before: claimOf((*cell).theirs), shows: "claimed"},
	{call: "conclave.v1.InspectService/ListKeys", body: `{}`, needs: "user", before: hasKey, item: `"key":"$name"`, lists: "read key"},
	{call: "conclave.v1.InspectService/GetKeyHistory", body: `{"key":"$name","valueLimit":10}`, needs: "read key", before: hasKey, shows: "secret"},
	{call: "conclave.v1.InspectService/GetClusterView", body: `{}`, needs: "user", shows: "peerUrl"},
	{call: "conclave.v1.InspectService/GetPermissions", body: `{}`, needs: "user", shows: "authEnabled"},

	{call: "conclave.v1.TransferService/ImportKeys", body: `{"source":"another","leases":[{"leaseId":"$number","ttl":"3600s"}]}`, needs: "admin key all", before: newNumber, fails: "aborted"},
	{call: "conclave.v1.TransferService/GetImport", body: `{}`, needs: "admin key all"},
	{call: "conclave.v1.TransferService/ExportKeys", body: `{"key":"$name64"}`, needs: "read key on", before: hasKey, shows: encode("secret")},
	{call: "conclave.v1.TransferService/ExportKeys", body: `{"key":"Yi8=","rangeEnd":"YjA="}`, needs: "read key prefix"},
	{call: "conclave.v1.TransferService/ExportLeases", body: `{"limit":1000}`, needs: "read lease", item: `"$theirs"`, lists: "read lease"},

	{call: "conclave.v1.ClusterService/GetStatus", body: `{}`, needs: "user", shows: "shards"},
	{call: "conclave.v1.ClusterService/ListMembers", body: `{}`, needs: "user", shows: "peerUrl"},
	{call: "conclave.v1.ClusterService/MoveLeader", body: `{"to":"nowhere"}`, needs: "admin cluster", fails: "not_found"},
	{call: "conclave.v1.ClusterService/ReplaceMember", body: `{"name":"nowhere"}`, needs: "admin cluster", fails: "invalid_argument"},
	{call: "conclave.v1.ClusterService/AddMember", body: `{"name":"d","peerUrl":"nowhere"}`, needs: "admin cluster", fails: "invalid_argument"},
	{call: "conclave.v1.ClusterService/RemoveMember", body: `{"name":"nowhere"}`, needs: "admin cluster", fails: "not_found"},
	{call: "conclave.v1.ClusterService/PromoteMember", body: `{"name":"nowhere"}`, needs: "admin cluster", fails: "not_found"},
	{call: "conclave.v1.ClusterService/UpdateMember", body: `{"name":"nowhere","peerUrl":"http://127.0.0.1:1"}`, needs: "admin cluster", fails: "not_found"},
	{call: "conclave.v1.ClusterService/CompareHashes", body: `{}`, needs: "admin cluster", shows: "replicas"},
	{call: "conclave.v1.ClusterService/Backup", body: `{}`, needs: "admin cluster", shows: "data"},
	{call: "conclave.v1.BackupService/ConfirmBackup", body: `{}`, needs: "admin cluster"},
	{call: "conclave.v1.ClusterService/BackupNamespace", body: `{"rescue":true}`, needs: "admin cluster", shows: "data"},
	{call: "conclave.v1.ClusterService/BackupNamespace", body: `{}`, needs: "admin cluster", shows: "data"},
	{call: "conclave.v1.ClusterService/RestoreNamespace", body: `{"bumpRevision":"1","data":"bm90aGluZyBzYXZlZA=="}`, needs: "admin cluster", fails: "invalid_argument"},

	{call: "conclave.v1.UpgradeService/GetUpgrade", body: `{}`, needs: "user", shows: "activeFormat"},
	{call: "conclave.v1.UpgradeService/FinalizeUpgrade", body: `{}`, needs: "admin cluster"},
	{call: "conclave.v1.PlacementService/GetPlacement", body: `{}`, needs: "user", item: `"other"`, lists: "anything in other"},
	{call: "conclave.v1.PlacementService/SetPlacement", body: `{"replicas":3,"dryRun":true}`, needs: "admin cluster"},
	{call: "conclave.v1.PlacementService/DrainMember", body: `{"name":"nowhere"}`, needs: "admin cluster", fails: "failed_precondition"},
	{call: "conclave.v1.PlacementService/AddShards", body: `{"count":1}`, needs: "admin cluster", fails: "failed_precondition"},
	{call: "conclave.v1.PlacementService/MoveShard", body: `{"shardId":2,"from":"a","to":"b"}`, needs: "admin cluster", fails: "failed_precondition"},
	{call: "conclave.v1.PlacementService/DropShard", body: `{"shardId":2}`, needs: "admin cluster", fails: "failed_precondition"},

	{call: "conclave.v1.NamespaceService/CreateNamespace", body: `{"name":"$new"}`, needs: "admin cluster"},
	{call: "conclave.v1.UndoService/ProtectNamespace", body: `{"name":"$space","protected":false}`, needs: "admin cluster", before: hasNamespace},
	{call: "conclave.v1.TenantService/SetQuota", body: `{"name":"$space","maxWrites":"100"}`, needs: "admin cluster", before: hasNamespace},
	{call: "conclave.v1.NamespaceService/DeleteNamespace", body: `{"name":"$space"}`, needs: "admin cluster", before: hasNamespace},
	{call: "conclave.v1.NamespaceService/ListNamespaces", body: `{}`, needs: "user", item: `"name":"other"`, lists: "anything in other"},

	{call: "conclave.v1.AuthService/Login", body: `{"name":"root","password":"secret"}`, needs: "open", shows: "token", hashes: true},
	{call: "conclave.v1.AuthService/GetAuth", body: `{}`, needs: "open", shows: "enabled"},
	{call: "conclave.v1.AuthService/EnableAuth", body: `{}`, needs: "admin cluster"},
	{call: "conclave.v1.AuthService/DisableAuth", body: `{}`, needs: "admin cluster", disables: true},
	{call: "conclave.v1.AuthService/AddUser", body: `{"name":"$new"}`, needs: "admin cluster"},
	{call: "conclave.v1.AuthService/AddUser", body: `{"name":"$new","roles":["root"]}`, needs: "admin cluster"},
	{call: "conclave.v1.TenantService/SetEtcdNamespace", body: `{"user":"$user"}`, needs: "admin cluster", before: hasUser},
	{call: "conclave.v1.AuthService/DeleteUser", body: `{"name":"$user"}`, needs: "admin cluster", before: hasUser},
	{call: "conclave.v1.AuthService/ChangePassword", body: `{"name":"$user"}`, needs: "admin cluster", before: hasUser},
	{call: "conclave.v1.AuthService/RevokeTokens", body: `{"name":"$user"}`, needs: "admin cluster", before: hasUser},
	{call: "conclave.v1.AuthService/ListUsers", body: `{}`, needs: "admin cluster", shows: "root"},
	{call: "conclave.v1.AuthService/GrantRole", body: `{"user":"$user","role":"root"}`, needs: "admin cluster", before: hasUser},
	{call: "conclave.v1.AuthService/RevokeRole", body: `{"user":"$user","role":"$user"}`, needs: "admin cluster", before: hasUser},
	{call: "conclave.v1.AuthService/AddRole", body: `{"name":"$new"}`, needs: "admin cluster"},
	{call: "conclave.v1.AuthService/DeleteRole", body: `{"name":"$user"}`, needs: "admin cluster", before: hasUser},
	{call: "conclave.v1.AuthService/ListRoles", body: `{}`, needs: "admin cluster", before: hasUser, shows: "hidden"},
	{call: "conclave.v1.AuthService/GrantPermission", body: `{"role":"$user","permission":{"rights":["admin"]}}`, needs: "admin cluster", before: hasUser},
	{call: "conclave.v1.AuthService/RevokePermission", body: `{"role":"$user","permission":{"thing":"key","name":"hidden"}}`, needs: "admin cluster", before: hasUser},
	{call: "conclave.v1.MigrationService/ImportAuth", body: `{"auth":{"roles":["CghpbXBvcnRlZA=="]}}`, needs: "admin cluster"},
	{call: "conclave.v1.MigrationService/PrepareSnapshot", body: `{"format":"etcd"}`, needs: "read key all", or: "admin cluster", shows: "enabled"},

	{call: "conclave.v1.PipelineService/Pipeline", needs: elsewhere},
	{call: "conclave.v1.PipelineService/WatchMany", needs: elsewhere},
}

func newNumber(c *cell) vars {
	c.made++
	return vars{"number": fmt.Sprint(c.made)}
}
