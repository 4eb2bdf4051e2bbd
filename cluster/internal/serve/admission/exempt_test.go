package admission

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Commands that prepare several rows.
const (
	withKey      = `put{key:"k"}; `
	withJob      = `enqueue{queue:"x" lane:"l" retain_ms:1000}; `
	withClaim    = withJob + `claim_jobs{queue:"x" lease_id:1}; `
	withDead     = withJob + `bury_job{queue:"x" job_id:1}; `
	withMutex    = `acquire_mutex{name:"x" lease_id:1}; acquire_mutex{name:"x" lease_id:2 wait_ms:-1}; `
	withShares   = `acquire_locks{parts{name:"x" units:1 upgradable:true} lease_id:1 ask:1}; acquire_locks{parts{name:"x" units:1} lease_id:2 ask:1}; `
	withLeader   = `campaign{name:"x" lease_id:1}; campaign{name:"x" lease_id:2 wait_ms:-1}; `
	withInstance = `register_instance{instance{service:"x" id:"i" address:"h:1" lease_id:1}}; `
	withParty    = `enter_barrier{name:"x" parties:2 lease_id:1 wait_ms:-1}; `
	withSchedule = `put_schedule{name:"x" schedule{cron:"c" job{queue:"x"}} due_ms:1000}; `
	withGroup    = `join_group{name:"x" of:2 weight:1 lease_id:1}; join_group{name:"x" of:2 weight:1 lease_id:2}; expire_timers{}; `
	withToken    = `take_rate{name:"x" tokens:1 max_wait_ms:1000 rate{tokens:1 period_ms:1000 burst:1}}; `
	withUser     = `add_role{name:"root"}; add_role{name:"r"}; add_user{name:"root" roles:"root" password_hash:"h"}; `
	withNodes    = `register_node{node{name:"a" incarnation:1 replica_id:1 peer_url:"http://a:1" format:15}}; ` +
		`register_node{node{name:"b" incarnation:2 replica_id:2 peer_url:"http://b:1" format:15}}; ` +
		`register_node{node{name:"c" incarnation:3 replica_id:3 peer_url:"http://c:1" format:15}}; `
	withNamespace = `create_namespace{name:"default" shard_ids:2}; create_namespace{name:"x" shard_ids:2}; `
	withPlacement = withNodes + `set_placement{placement{replicas:1} shard_ids:2}; `
	theAttachment = `renew_lease{lease_id:1 grace_ms:50 attach{presence_id:1 number:1 stream_id:1}}`
	theClaim      = `{queue:"x" job_id:1 receipt:$rev}`
	thePermission = `{role:"r" permission{thing:THING_KEY key:"k" right:RIGHT_READ}}`
)

// exemptRows has a row for each command and operation that some limit admits. The last command of a row is
// measured, also inside a transaction if it can be there.
var exemptRows = []string{
	withKey + `put{key:"k" previous:true}`, withKey + `put{key:"k"}`,
	withKey + `delete_range{key:"k" previous:true}`, withKey + `delete_range{key:"k"}`,
	withKey + `txn{success{range{key:"k"}}}`,
	withKey + `txn{success{range{key:"k"}} success{delete_range{key:"other"}}}`,
	withKey + `delete_range{key:"k"}; txn{success{range{key:"k" revision:2}} success{delete_range{key:"other"}}}`,
	withKey + `compact{revision:2}`,
	withMutex + withClaim + `revoke_lease{lease_id:1}`, `renew_lease{lease_id:1}`, `expire_timers{}`,
	theAttachment, theAttachment + `; detach_stream{lease_id:1 stream{presence_id:1 number:2 stream_id:1}}`,
	withMutex + `release_mutex{name:"x" token:2}`, withMutex + `cancel_acquire{name:"x" lease_id:2}`, withMutex + `break_mutex{name:"x"}`,
	withShares + `release_locks{holds{name:"x" token:2}}`, withShares + `cancel_locks{lease_id:2 ask:1 parts{name:"x"}}`,
	withShares + `change_lock{hold{name:"x" token:2} alone:true wait_ms:1000 ask:2}`, `set_mutex_limit{name:"x" remove:true}`,
	withMutex + `abandon_lease{lease_id:1}`, `acquire_mutex{name:"x" lease_id:1 time_limit_ms:1000}; extend_holds{holds{name:"x" token:2}}`,
	`campaign{name:"x" lease_id:1 time_limit_ms:1000}; extend_term{name:"x" term:2}`,
	withLeader + `resign{name:"x" term:2}`, withLeader + `cancel_campaign{name:"x" lease_id:2}`, withLeader + `hand_over{name:"x"}`,
	withJob + `claim_jobs{queue:"x" lease_id:1}`, `claim_jobs{queue:"x" lease_id:1 wait_ms:1000}`,
	withClaim + `extend_claim` + theClaim, withClaim + `ack_job` + theClaim, withClaim + `nack_job` + theClaim, withClaim + `bury_job` + theClaim,
	withDead + `kick_jobs{queue:"x"}`, withDead + `kick_selected_jobs{queue:"x" job_ids:1}`,
	withClaim + `kick_selected_jobs{queue:"x" job_ids:1 claimed:true}`,
	withClaim + `cancel_job{queue:"x" job_id:1}`, withClaim + `cancel_jobs{queue:"x" job_ids:1}`,
	`claim_jobs{queue:"x" lease_id:1 wait_ms:-1}; cancel_claim{queue:"x" lease_id:1}`,
	`enqueue{queue:"x" dedup_id:"d"}; cancel_job{queue:"x" dedup_id:"d"}`, `enqueue{queue:"x" lane:"l"}; purge_queue{queue:"x" lane:"l"}`,
	withJob + `pause_queue{queue:"x" lane:"l"}; resume_queue{queue:"x" lane:"l"}`,
	`set_queue_policy{queue:"x" retain_done_ms:1000}; ` + withClaim + `ack_job` + theClaim,
	`set_queue_policy{queue:"x" expire_dead_ms:1000}; ` + withClaim + `bury_job` + theClaim,
	withJob + `purge_queue{queue:"x"}`, withJob + `delete_queue{queue:"x"}`,
	withJob + `set_queue_policy{queue:"x" max_running:1}`, withJob + `pause_queue{queue:"x" for_ms:1000}`, `pause_queue{queue:"x"}; resume_queue{queue:"x"}`,
	withInstance + `update_instance{service:"x" id:"i"}`, withInstance + `update_instance{service:"x" id:"i" status:INSTANCE_STATUS_DOWN metadata{key:"k"}}`,
	withInstance + `deregister_instance{service:"x" id:"i"}`,
	`set_rate{name:"x"}`, withToken + withToken + `cancel_rate{name:"x" reservation{due_ms:1000 serial:2}}`, `set_counter{name:"x"}`,
	`cancel_request{client:"c" sequence:1}`, `add_counter{name:"x" delta:1}`, `take_ids{name:"x" count:1}`, `add_counter{name:"x" delta:1}; delete_counters{name:"x"}`,
	`await_counter{name:"x" lease_id:1 at_least:1 wait_ms:-1}; cancel_await{name:"x" lease_id:1 at_least:1}`,
	withParty + `enter_barrier{name:"x" parties:2 lease_id:2}; leave_barrier{name:"x" round:$rev lease_id:1 wait_ms:1000}`,
	withParty + `cancel_barrier{name:"x" lease_id:1}`, withParty + `break_barrier{name:"x"}`,
	withSchedule + `delete_schedule{name:"x"}`, withSchedule + `pause_schedule{name:"x" paused:true}`,
	withGroup + `leave_group{name:"x" lease_id:1}`, withGroup + `break_membership{name:"x" lease_id:1}`,
	withGroup + `yield_partitions{name:"x" lease_id:1 partitions{token:$rev}}`,

	`register_node{node{name:"a" incarnation:1 replica_id:1}}`, withNodes + `replace_node{name:"b"}`,
	withNodes + `add_node{name:"d" peer_url:"http://d:1"}`, withNodes + `remove_node{name:"c"}`, withNodes + `promote_node{name:"b"}`,
	withNodes + `update_node{name:"c" peer_url:"http://d:1"}`, withNodes + `remove_node{name:"c"}; finish_node{name:"c" replica_id:3 stage:STAGE_REMOVING}`,
	`create_namespace{name:"default" shard_ids:2}`, withNamespace + `delete_namespace{name:"x"}`,
	withNamespace + `set_quota{name:"x" max_bytes:1}`, withNamespace + `protect_namespace{name:"x" protected:true}`,
	strings.TrimSuffix(withPlacement, "; "), withPlacement + `drain_node{name:"c"}`, withPlacement + `add_shard{shard_id:4 nodes:"a" namespace:"x"}`,
	withPlacement + `add_shard{shard_id:4 nodes:"a" namespace:"x"}; change_shard{shard_id:4 version:1 change:CHANGE_ACTIVATE auth_disabled:true}`,
	`add_user{name:"u"}`, withUser + `delete_user{name:"root"}`, withUser + `change_password{name:"root"}`, withUser + `revoke_tokens{name:"root"}`,
	withUser + `grant_role{user:"root" role:"r"}`, withUser + `revoke_role{user:"root" role:"root"}`, `add_role{name:"r"}`, withUser + `delete_role{name:"r"}`,
	withUser + `grant_permission` + thePermission, withUser + `grant_permission` + thePermission + `; revoke_permission` + thePermission,
	withUser + `enable_auth{token_key:"k"}`, withUser + `enable_auth{token_key:"k"}; rights:99 disable_auth{}`,
	withUser + `set_etcd_namespace{user:"root"}`, `raise_floor{revision:1}`, `refound{skip:1000}`,
}

// unmeasured has the exempt commands without a row.
var unmeasured = []string{
	"grant_lease",                                                        // TestReserveBoundsTheState
	"claim_epoch", "compute_hash", "drop_namespace", "restore_namespace", // package statemachine applies them, and no client sends them
}

// payloads has the API's limits for texts. A text that is not listed gets 1 KiB. Those with 0 select what a
// command acts on, or are chosen by a node.
var payloads = map[protoreflect.Name]int{
	"value": 1 << 20, "stack": 8 << 10, "identity": 256, "host": 256, "actor": 256, "password_hash": 60,
	"range_end": 0, "after": 0, "to": 0, "new_name": 0, "node": 0, "problem": 0, "dedup_id": 0, "lane": 0,
	"result": 0, // TestResultsAtALimit
}

// inflate gives each unset text, map and card of a message its largest size.
func inflate(m protoreflect.Message) {
	for i := range m.Descriptor().Fields().Len() {
		field := m.Descriptor().Fields().Get(i)
		size, listed := payloads[field.Name()]
		if !listed {
			size = 1 << 10
		}
		switch {
		case m.Has(field) || field.IsList():
		case field.IsMap():
			m.Mutable(field).Map().Set(protoreflect.ValueOfString("k").MapKey(), protoreflect.ValueOfString(strings.Repeat("x", 4<<10-1)))
		case field.Name() == "card":
			inflate(m.Mutable(field).Message())
		case field.Kind() == protoreflect.StringKind:
			m.Set(field, protoreflect.ValueOfString(strings.Repeat("x", size)))
		case field.Kind() == protoreflect.BytesKind:
			m.Set(field, protoreflect.ValueOfBytes(make([]byte, size)))
		}
	}
}

// bodyOf returns the name and the message of a command's body.
func bodyOf(command *logv1.Command) (protoreflect.Name, protoreflect.Message) {
	m := command.ProtoReflect()
	field := m.WhichOneof(m.Descriptor().Oneofs().ByName("body"))
	return field.Name(), m.Get(field).Message()
}

// nest moves a command's body into a nested transaction, and reports whether it can be there.
func nest(command *logv1.Command) bool {
	name, body := bodyOf(command)
	op := &logv1.TxnOp{}
	field := op.ProtoReflect().Descriptor().Fields().ByName(name)
	if field == nil || command.GetClaimJobs().GetWaitMs() != 0 {
		return false
	}
	op.ProtoReflect().Set(field, protoreflect.ValueOfMessage(body))
	inner := &logv1.Txn{Compares: []*logv1.Compare{{Key: []byte("absent"), Target: logv1.CompareTarget_COMPARE_TARGET_VALUE}}, Failure: []*logv1.TxnOp{op}}
	command.Body = &logv1.Command_Txn{Txn: &logv1.Txn{Success: []*logv1.TxnOp{{Op: &logv1.TxnOp_Txn{Txn: inner}}}}}
	return true
}

// isExempt reports whether a command is admitted at the last level of the disk or of the memory.
func isExempt(t *testing.T, text string) bool {
	r := newRig(t)
	return slices.ContainsFunc([]levels{noDisk, noMemory}, func(l levels) bool {
		_, rejected := (&batch{gate: r.Gate, to: r}).decide(&candidate{encoded: encode(t, text)}, l)
		return !rejected && len(r.sessions.taken) == 0
	})
}

var noDisk, noMemory = levels{jobSpace: full, keySpace: full, headroom: full}, levels{memory: full, headroom: full}

// Promise S6: with its largest payload, a command that a limit admits stores only a few small records.
func TestExemptCommandsDoNotGrowTheState(t *testing.T) {
	const bound = 640 // including the record of a new client
	applied := slices.Clone(unmeasured)
	measure := func(row string, reached levels, nested bool) {
		s, commands := newApplying(t), strings.Split(row, "; ")
		for _, text := range commands[:len(commands)-1] {
			s.must(unlimited, strings.Replace(text, `put{`, `put{value:"`+strings.Repeat("v", 2*smallResponse)+`" `, 1))
		}
		command := s.parse(commands[len(commands)-1] + ` request_id{client:"c" sequence:1}`)
		name, body := bodyOf(command)
		if inflate(body); nested && !nest(command) {
			return
		}
		diskBefore, memoryBefore := s.size()
		if _, err := s.apply(reached, command); err != nil {
			return
		}
		applied = append(applied, string(name))
		disk, memory := s.size()
		if reached == noDisk && disk-diskBefore > bound || reached == noMemory && memory-memoryBefore > bound {
			t.Errorf("%s (nested: %t, levels: %v) adds %d bytes on disk and %d in memory", row, nested, reached, disk-diskBefore, memory-memoryBefore)
		}
	}
	for _, row := range exemptRows {
		for _, reached := range []levels{noDisk, noMemory} {
			measure(row, reached, false)
			measure(row, reached, true)
		}
	}
	for _, text := range slices.Concat(eachOf(&logv1.Command{}, "body", "%s{}"), variants) {
		name, _, _ := strings.Cut(text, "{")
		if isExempt(t, text) && !strings.Contains(text, "resent") && !slices.Contains(applied, name) {
			t.Errorf("%s is exempt from a limit, but no row applies it", text)
		}
	}
	for _, name := range eachOf(&logv1.TxnOp{}, "op", "%s") {
		if isExempt(t, "txn{success{"+name+"{}}}") && !slices.ContainsFunc(exemptRows, func(row string) bool { return strings.Contains(row, name+"{") }) {
			t.Errorf("the operation %s is exempt from a limit, but has no row", name)
		}
	}
}

func TestRepeatedFailuresDoNotGrowAJob(t *testing.T) {
	const attempt = `claim_jobs{queue:"x" lease_id:1}; nack_job{queue:"x" job_id:1 receipt:$rev reason:"r" stack:"s"}; `
	s := newApplying(t)
	s.must(unlimited, withJob+attempt)
	before, _ := s.size()
	s.must(diskLimit, strings.Repeat(attempt, 8))
	if after, _ := s.size(); after > before {
		t.Errorf("the state grew from %d to %d bytes", before, after)
	}
}

// Without headroom, waits and policies for unused names end, and the backlog still drains.
func TestUnusedQueuesAtALimit(t *testing.T) {
	s := newApplying(t)
	s.must(unlimited, withJob)
	for command, want := range map[string]error{`claim_jobs{queue:"q%d" lease_id:2 wait_ms:1000}`: api.ErrOverloaded, `pause_queue{queue:"p%d"}`: api.ErrNoSpace} {
		s.must(levels{memory: full, jobSpace: full, keySpace: full}, fmt.Sprintf(command, 1))
		if _, err := s.apply(exhausted, s.parse(fmt.Sprintf(command, 2))); !errors.Is(err, want) {
			t.Errorf("%s: %v", command, err)
		}
	}
	s.must(exhausted, `claim_jobs{queue:"x" lease_id:1 wait_ms:-1}; pause_queue{queue:"x"}`)
}

// Kicks and claims make jobs larger in memory, so they only keep pace with the workers.
func TestJobsDoNotAllGrowAtOnce(t *testing.T) {
	const kick, claim = `kick_selected_jobs{queue:"x" state:JOB_STATE_DELAYED}`, `claim_jobs{queue:"x" lease_id:1 max:1000}`
	s := newApplying(t)
	s.must(unlimited, strings.Repeat(`enqueue{queue:"x" lane:"l" delay_ms:1000}; `, manyJobs+5))
	s.must(memoryFull, kick)
	if _, err := s.apply(memoryFull, s.parse(kick)); !errors.Is(err, api.ErrNoSpace) {
		t.Errorf("a kick while many jobs are ready: %v", err)
	}
	if jobs := s.must(memoryFull, claim+"; "+kick+"; "+claim).GetClaimJobs().GetJobs(); len(jobs) != 1 {
		t.Errorf("a claim got %d jobs while many are claimed", len(jobs))
	}
}
