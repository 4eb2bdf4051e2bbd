package test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/model"
)

// crowd stores size things of every kind: under names of their own, and in one mutex, semaphore,
// election, queue, service, counter, barrier, group and bucket, all called "x". Sessions 1 and 2 are
// for the rows; session 1 holds the mutex and leads, and has size possessions and keys.
func crowd(t *testing.T, size int) *tally {
	s := newTally(t)
	s.sessions(1, 2, "80000h")
	for _, line := range []string{
		`import-keys source=etcd expected-revision=1 part='revision:1 first:true last:true key:"y" range_end:"z"'`,
		"acquire-mutex name=x lease=1", // token 2
		"campaign name=x lease=1",      // term 3
		"register-node name=n1 incarnation=1 replica=1 peer-url=http://a:1 format=9",
		"register-node name=n2 incarnation=2 replica=2 peer-url=http://b:1 format=9",
		"register-node name=n3 incarnation=3 replica=3 peer-url=http://c:1 format=9",
		"add-role name=root", "add-user name=root roles=root password-hash=h", "add-role name=x",
	} {
		s.must("%s", line)
	}
	s.sessions(100, 99+size, "80000h")
	for id := 100; id < 100+size; id++ {
		for _, line := range []string{
			"put key=k# lease=1",
			"acquire-mutex name=m# lease=1",
			"acquire-mutex name=x lease=# wait=forever",
			`acquire-locks parts='name:"shared" units:1' lease=# ask=1`,
			"campaign name=e# lease=#",
			"campaign name=x lease=# wait=forever",
			"enqueue queue=x group=g# dedup=d#",
			"enqueue queue=x delay=80000h",
			"claim-jobs queue=idle lease=# wait=forever",
			"enqueue queue=laned lane=l#",
			"register-instance service=x id=i# address=h:1 lease=#",
			"add-counter name=c# delta=1",
			"await-counter name=x lease=# at-least=1000 wait=forever",
			"enter-barrier name=x parties=1000 lease=# wait=forever",
			"join-group name=x of=$partitions weight=1 lease=#",
			"set-rate name=r# rate='tokens:1 period_ms:1000 burst:1'",
			"take-rate name=x tokens=1 max-wait=80000h rate='tokens:1 period_ms:1000000000 burst:1'",
			`put-schedule name=s# schedule='cron:"c" job{queue:"x"}' due=10s`,
			"create-namespace name=n# shard-ids=2",
			"add-role name=r#",
			"add-user name=u# roles=x password-hash=h",
		} {
			s.must("%s", sized(strings.ReplaceAll(line, "#", strconv.Itoa(id)), size))
		}
	}
	s.expire(1000)
	return s
}

// Commands that prepare several rows.
const (
	withClaim    = "claim-jobs queue=x lease=1; "
	withSchedule = `put-schedule name=s schedule='cron:"c" job{queue:"x"}' due=10s; `
	withLocks    = `acquire-locks parts='name:"shared" units:1 upgradable:true' parts='name:"free"' lease=2 ask=1; `
	withPolicy   = "set-placement placement=replicas:1 shard-ids=2; "
	readKeys     = `role=x permission='thing:THING_KEY key:"k" right:RIGHT_READ'`
)

// commandRows has a row for each command. The last command of a row is the one that is measured.
var commandRows = []string{
	"put key=k lease=1 request=c/1",
	"delete-range key=k100",
	`txn guards='mutex{name:"x" token:2}' success='put{key:"k"}' success='enqueue{queue:"x"}'`,
	"import-keys source=etcd leases='lease_id:3 ttl_ms:1000' ended-lease-ids=1",
	"grant-lease id=3 ttl=1h",
	"renew-lease id=1",
	"renew-lease id=1 grace=1s attach=number:1; detach-stream id=1 stream=number:1; detach-stream id=1 stream='index:1 number:1'",
	"revoke-lease id=100",
	"abandon-lease id=100",
	"grant-lease id=3 ttl=1s; acquire-mutex name=x lease=3 wait=forever; expire-timers",
	"acquire-mutex name=x lease=2 wait=forever",
	"release-mutex name=x token=2",
	"cancel-acquire name=x lease=110",
	"acquire-mutex name=x lease=110 separate=true wait=forever request=c/1; cancel-request client=c sequence=1",
	"break-mutex name=x",
	`acquire-locks parts='name:"shared" units:1' parts='name:"x"' lease=2 ask=1 wait=forever`,
	withLocks + `release-locks holds='name:"free" token:$rev'`,
	withLocks + `cancel-locks lease=2 ask=1 parts='name:"shared"' parts='name:"free"'`,
	`change-lock hold='name:"x" token:2'`,
	`acquire-mutex name=free lease=2 time-limit=1h; extend-holds holds='name:"free" token:$rev'`,
	"set-mutex-limit name=shared limit=5",
	"campaign name=x lease=2 wait=forever",
	"proclaim name=x term=3",
	"campaign name=free lease=2 time-limit=1h; extend-term name=free term=$rev",
	"resign name=x term=3",
	"cancel-campaign name=x lease=110",
	"hand-over name=x",
	"enqueue queue=idle group=g dedup=d",
	"claim-jobs queue=x lease=1 max=5",
	withClaim + "extend-claim queue=x job=1 receipt=$rev",
	withClaim + "ack-job queue=x job=1 receipt=$rev",
	withClaim + "nack-job queue=x job=1 receipt=$rev",
	"bury-job queue=x job=1",
	"bury-job queue=x job=1; kick-jobs queue=x",
	"kick-selected-jobs queue=x state=DELAYED limit=5",
	"cancel-job queue=x job=1",
	"cancel-jobs queue=x job-ids=1 job-ids=2",
	"cancel-claim queue=idle lease=110",
	"claim-jobs queue=laned lease=1 max=5",
	"set-queue-policy queue=laned max-running-per-lane=1",
	"pause-queue queue=idle",
	"pause-queue queue=idle; enqueue queue=idle; resume-queue queue=idle",
	"purge-queue queue=x",
	"delete-queue queue=x",
	"register-instance service=x id=new address=h:1 lease=1",
	"update-instance service=x id=i100 status=DRAINING",
	"deregister-instance service=x id=i100",
	"register-node name=n1 incarnation=1 replica=1 peer-url=http://a:1 format=9",
	"replace-node name=n2",
	"add-node name=n4 peer-url=http://d:1",
	"remove-node name=n3",
	"promote-node name=n2",
	"update-node name=n3 peer-url=http://d:1",
	"remove-node name=n3; finish-node name=n3 replica=3 stage=REMOVING",
	"create-namespace name=new shard-ids=2",
	"delete-namespace name=n100",
	"set-quota name=n100 max-bytes=1000",
	"protect-namespace name=n100 protected=true",
	strings.TrimSuffix(withPolicy, "; "),
	withPolicy + "drain-node name=n3",
	withPolicy + "add-shard shard=4 nodes=n1 namespace=new",
	withPolicy + "add-shard shard=4 nodes=n1; change-shard shard=4 version=1 change=ACTIVATE auth-disabled=true",
	"add-user name=new roles=x password-hash=h",
	"delete-user name=u100",
	"change-password name=u100 password-hash=g",
	"revoke-tokens name=u100",
	"grant-role user=u100 role=r100",
	"revoke-role user=u100 role=x",
	"add-role name=new",
	"delete-role name=x",
	"grant-permission " + readKeys,
	"grant-permission " + readKeys + "; revoke-permission " + readKeys,
	"refound skip=1000 floor=1000000",
	"take-rate name=x tokens=1 max-wait=80000h rate='tokens:1 period_ms:1000000000 burst:1'",
	"set-rate name=x rate='tokens:2 period_ms:1000000000 burst:1'",
	"cancel-rate name=x reservation='due_ms:1000000000 serial:2'",
	"add-counter name=x delta=1",
	"set-counter name=x value=5",
	"take-ids name=x count=5",
	"delete-counters name=c100",
	"await-counter name=x lease=2 at-least=5 wait=forever",
	"cancel-await name=x lease=110 at-least=1000",
	"enter-barrier name=x parties=1000 lease=2 wait=forever",
	"enter-barrier name=b parties=1 lease=1; leave-barrier name=b round=$rev lease=1",
	"cancel-barrier name=x lease=110",
	"break-barrier name=x",
	strings.TrimSuffix(withSchedule, "; "),
	"delete-schedule name=s100",
	"pause-schedule name=s100 paused=true",
	"run-schedule name=s100",
	withSchedule + "fire-schedule name=s version=$rev due=10s next=20s times=10s",
	"join-group name=x of=$partitions weight=1 lease=2",
	"leave-group name=x lease=110",
	"yield-partitions name=x lease=100 partitions='token:$rev'",
	"break-membership name=x lease=110",
	// These come last, because a rollback does not undo them.
	"enable-auth token-key=k",
	"enable-auth token-key=k stamped=1000000; set-etcd-namespace user=u100 namespace=2 stamped=1000000",
	"enable-auth token-key=k stamped=1000000; disable-auth stamped=1000000",
	"raise-floor revision=1",
}

// timerRows has commands that arm each kind of timer. Its ExpireTimers is measured.
var timerRows = map[string]string{
	"timerMutexDelay":   "acquire-mutex name=m lease=2 lock-delay=1s; break-mutex name=m",
	"timerShareDelay":   `acquire-locks parts='name:"shared" units:1' lease=2 ask=1 lock-delay=1s; break-mutex name=shared token=$rev`,
	"timerHoldLimit":    "acquire-mutex name=m lease=2 time-limit=1s",
	"timerTermLimit":    "campaign name=m lease=2 time-limit=1s",
	"timerMutexBreak":   "break-mutex name=x",
	"timerMutexWait":    "acquire-mutex name=x lease=2 wait=1s",
	"timerCampaignWait": "campaign name=x lease=2 wait=1s",
	"timerHandOver":     "hand-over name=x",
	"timerNextTerm":     "hand-over name=x",
	"timerBrokenMember": "break-membership name=x lease=110; expire-timers limit=1",
	"timerQueueWait":    "claim-jobs queue=idle lease=2 wait=1s",
	"timerQueueWake":    "pause-queue queue=idle for=1s; enqueue queue=idle",
	"timerClaim":        "claim-jobs queue=x lease=1",
	"timerClaimSet":     "enqueue queue=two; enqueue queue=two; claim-jobs queue=two lease=1 max=2",
	"timerJobReady":     "enqueue queue=idle delay=1s",
	"timerJobForget":    withClaim + "ack-job queue=x job=1 receipt=$rev result=r",
	"timerTicketForget": "cancel-acquire name=x lease=110",
	"timerDedupeClient": "put key=k request=c/1",
	"timerRate":         "take-rate name=r tokens=1 rate='tokens:1 period_ms:1000 burst:1'",
	"timerOrderedWait":  "enter-barrier name=x parties=1000 lease=2 wait=1s",
	"timerSettle":       "leave-group name=x lease=110",
}

// growing has the rows whose cost is linear in what is stored, and what limits it.
var growing = map[string]string{
	"purge_queue":   "1,000 jobs per command",
	"delete_queue":  "1,000 jobs per command",
	"break_barrier": "the parties that it notifies",
	"put_schedule":  "10,000 schedules, which it counts",
	"change_shard":  "the namespaces, to activate or drop a shard",
	"delete_role":   "the users",
	"disable_auth":  "the users, of which none may have an etcd namespace",
	"refound":       "it runs before the cluster serves clients",
	"timerSettle":   "1,000 members and 4,096 partitions",
}

// elsewhere has the commands and timers whose work is not done by the rules, or has its own test.
var elsewhere = []string{
	"claim_epoch", "compute_hash", "drop_namespace", "restore_namespace", // package statemachine
	"compact", "timerSweep", // package statemachine
	"timerCleanup", // TestExpiryIsBounded
}

// sized gives a group as many partitions that each member has the same number in every crowd. The journal records those
// of a member that leaves.
func sized(line string, size int) string {
	return strings.ReplaceAll(line, "$partitions", strconv.Itoa(6*size))
}

// run runs the commands of a row. An expire-timers comes two days after the previous command.
func (s *tally) run(row string) {
	s.Helper()
	for line := range strings.SplitSeq(row, "; ") {
		if line == "expire-timers" {
			s.clock += 48 * 3_600_000
		}
		s.must("%s", line)
	}
}

// growthCosts returns how many records each command and timer touches in a crowd.
func growthCosts(t *testing.T, size int, timerKinds map[string]byte) map[string]int {
	s, costs := crowd(t, size), map[string]int{}
	stored := len(s.done)
	for _, name := range slices.Sorted(maps.Keys(timerRows)) {
		s.run(sized(timerRows[name], size))
		if !slices.ContainsFunc(slices.Concat(s.state.Records(1, keys.Timer), s.state.Records(1, keys.ColdTimer)), func(timer model.Record) bool {
			return timer.Key[keys.HeaderLen+8] == timerKinds[name]
		}) {
			t.Errorf("the row of %s does not arm it", name)
		}
		s.run("expire-timers")
		costs[name] = s.touched
		s.undo(stored)
	}
	for _, row := range commandRows {
		s.run(sized(row, size))
		lines := strings.Split(row, "; ")
		costs[snake(strings.Fields(lines[len(lines)-1])[0])] = s.touched
		s.undo(stored)
	}
	return costs
}

// Every command and timer touches as many records in a large state as in a small one, except those
// in growing. A new command or timer needs a row.
func TestCostDoesNotGrowWithTheState(t *testing.T) {
	var source []byte
	files, _ := filepath.Glob("../*/*.go") // the pattern is valid
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source = append(source, text...)
	}
	timerKinds := map[string]byte{}
	for _, match := range regexp.MustCompile(`(timer\w+) +(?:core\.)?TimerKind = (\d+)`).FindAllStringSubmatch(string(source), -1) {
		kind, err := strconv.ParseUint(match[2], 10, 8)
		if err != nil {
			t.Fatal(err)
		}
		timerKinds[match[1]] = byte(kind)
	}
	names := slices.Sorted(maps.Keys(timerKinds))
	bodies := (&logv1.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range bodies.Len() {
		names = append(names, string(bodies.Get(i).Name()))
	}

	const factor = 4
	small, large := growthCosts(t, 40, timerKinds), growthCosts(t, 40*factor, timerKinds)
	for _, name := range names {
		_, measured := small[name]
		switch limit := growing[name]; {
		case !measured && !slices.Contains(elsewhere, name):
			t.Errorf("%s has no row", name)
		case limit == "" && large[name] != small[name]:
			t.Errorf("%s touches %d records, and %d in a larger state", name, small[name], large[name])
		case limit != "" && large[name] == small[name]:
			t.Errorf("%s is listed as growing (%s), but does not", name, limit)
		case limit != "":
			atMost(t, name, factor, small[name], large[name])
		}
	}
}
