package statemachine

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// generator generates commands of every kind, with names from small sets and tokens
// from earlier results, so that they affect each other.
type generator struct {
	rng     *rand.Rand
	tokens  []int64
	jobs    []claimed
	holds   map[string]int64
	retries []*logv1.Command
	next    map[string]uint64
	// reservation is that of the last wait for a rate limit.
	reservation *logv1.RateReservation
	// imported is the revision and the keys of the imported namespace.
	imported int64
	copied   map[string]*logv1.KeyValue
}

// claimed is a job, and the receipt if it is claimed.
type claimed struct {
	queue   string
	id      uint64
	receipt int64
}

func newGenerator(seed uint64) *generator {
	return &generator{
		rng: rand.New(rand.NewPCG(seed, 1)), tokens: []int64{1}, jobs: []claimed{{queue: "q0", id: 1}},
		holds: map[string]int64{}, next: map[string]uint64{}, imported: 1, copied: map[string]*logv1.KeyValue{},
	}
}

func (g *generator) name(prefix string, n int) string {
	return fmt.Sprintf("%s%d", prefix, g.rng.IntN(n))
}
func (g *generator) key() []byte   { return []byte(g.name("k", 12)) }
func (g *generator) value() []byte { return []byte(strings.Repeat(g.name("v", 100), g.rng.IntN(30))) }
func (g *generator) lease() int64  { return int64(g.rng.IntN(6)) + 1 }
func (g *generator) wait() int64   { return []int64{0, -1, 500, 4000}[g.rng.IntN(4)] }
func (g *generator) chance() bool  { return g.rng.IntN(2) == 0 }
func (g *generator) queue() string { return g.name("q", 2) }
func (g *generator) mutex() string { return g.name("m", 3) }
func (g *generator) vote() string  { return g.name("e", 2) }
func (g *generator) space() string { return g.name("space", 3) }
func (g *generator) node() string  { return g.name("node", 3) }
func (g *generator) token() int64  { return g.tokens[len(g.tokens)-1-g.rng.IntN(min(8, len(g.tokens)))] }

// hold returns the last seen token of a mutex or an election, or another one.
func (g *generator) hold(name string) int64 {
	if g.rng.IntN(4) > 0 {
		return g.holds[name]
	}
	return g.token()
}

func (g *generator) job() claimed {
	return g.jobs[len(g.jobs)-1-g.rng.IntN(min(10, len(g.jobs)))]
}
func (g *generator) maybe() int64      { return int64(g.rng.IntN(2)) * g.lease() }
func (g *generator) small(n int) int32 { return int32(g.rng.IntN(n)) }

// sometimes returns the value of an optional condition, or more often 0.
func (g *generator) sometimes(value int64) int64 {
	if g.rng.IntN(4) == 0 {
		return value
	}
	return 0
}

func (g *generator) onlyState() logv1.JobState { return logv1.JobState(g.sometimes(g.rng.Int64N(7))) }

// card has several labels: their order on disk is random.
func (g *generator) card() *logv1.Card {
	return &logv1.Card{Identity: g.name("worker", 5), Labels: map[string]string{
		"zone": g.name("z", 3), "team": "t", "build": "7", "tier": "gold", "x": "y",
	}}
}

// parts returns one or two mutexes, alone or shared.
func (g *generator) parts() []*logv1.LockPart {
	parts := []*logv1.LockPart{{Name: g.mutex(), Units: int64(g.small(3)), Room: 3}}
	if other := g.mutex(); other != parts[0].Name {
		parts = append(parts, &logv1.LockPart{Name: other, Units: int64(g.small(2))})
	}
	return parts
}

// ref names a hold, perhaps a current one.
func (g *generator) ref() *logv1.HoldRef {
	name := g.mutex()
	return &logv1.HoldRef{Name: name, Slot: uint32(g.small(2)), Token: g.hold(name)}
}

func (g *generator) refs() (refs []*logv1.HoldRef) {
	for range g.small(3) {
		refs = append(refs, g.ref())
	}
	return refs
}

// span returns a key, sometimes a range.
func (g *generator) span() (key, end []byte) {
	switch g.rng.IntN(4) {
	case 0:
		return g.key(), g.key()
	case 1:
		return g.key(), []byte{0}
	default:
		return g.key(), nil
	}
}

// jobCursor returns any cursor that a client could send, or sometimes none.
func (g *generator) jobCursor() *logv1.JobCursor {
	if g.rng.IntN(4) == 0 {
		return nil
	}
	return &logv1.JobCursor{LastJobId: g.rng.Uint64N(20), AfterJobId: g.rng.Uint64N(20), SecondPass: g.rng.IntN(2) == 0}
}

func (g *generator) stream() *logv1.PresenceStream {
	return &logv1.PresenceStream{PresenceId: 1, Index: uint32(g.small(2)), Number: uint64(g.small(4))}
}

func (g *generator) permission() *logv1.Permission {
	return &logv1.Permission{Thing: logv1.Thing(g.small(3)), Key: []byte(g.name("k", 3)), Right: logv1.Right(1 + g.small(3))}
}

// caller gives a command to a user. Most are let in by the latest rights.
func (g *generator) caller(c *logv1.Command) {
	c.User, c.Others, c.Sessions = uint64(g.small(3)), g.chance(), g.chance()
	if c.Rights = math.MaxUint64; g.rng.IntN(10) == 0 {
		c.Rights = uint64(g.small(9))
	}
}

func (g *generator) put() *logv1.Put {
	return &logv1.Put{Key: g.key(), Value: g.value(), LeaseId: int64(g.small(2)) * g.maybe(), Previous: g.chance(), Anew: g.chance()}
}

func (g *generator) deleteRange() *logv1.DeleteRange {
	key, end := g.span()
	return &logv1.DeleteRange{Key: key, RangeEnd: end, Previous: g.chance()}
}

// importNamespace is imported, and few other commands change it.
const importNamespace = 40

// importKeys returns a copy, or a revision that follows it.
func (g *generator) importKeys() *logv1.ImportKeys {
	cmd := &logv1.ImportKeys{Source: "other", ExpectedRevision: g.imported, HoldMs: int64(g.small(3)) * 3000}
	for range g.rng.IntN(2) {
		cmd.Leases = append(cmd.Leases, &logv1.ImportedLease{LeaseId: g.lease(), TtlMs: 1000 + int64(g.small(9000))})
	}
	next := g.imported + 1 + int64(g.small(3))
	if len(g.copied) == 0 || g.rng.IntN(10) == 0 {
		part := &logv1.ImportPart{Revision: next, First: true, Last: g.rng.IntN(10) > 0, Key: []byte("k"), RangeEnd: []byte("l")}
		for i := range 9 {
			if g.chance() {
				part.Keys = append(part.Keys, &logv1.KeyValue{
					Key: fmt.Appendf(nil, "k%d", i), Value: g.value(), CreateRevision: next, ModRevision: next, Version: 1,
				})
			}
		}
		cmd.Part = part
		return cmd
	}
	cmd.EndedLeaseIds = []int64{g.lease()}
	revision := &logv1.ImportedRevision{Revision: next}
	key := fmt.Sprintf("k%d", g.small(9))
	before := g.copied[key]
	switch {
	case before != nil && g.chance():
		revision.Changes = []*logv1.ImportedChange{{Change: &logv1.ImportedChange_Delete{
			Delete: &logv1.ImportedDelete{Key: []byte(key), Count: 1}}}}
	default:
		kv := &logv1.KeyValue{Key: []byte(key), Value: g.value(), CreateRevision: next, ModRevision: next, Version: 1}
		if before != nil {
			kv.CreateRevision, kv.Version = before.GetCreateRevision(), before.GetVersion()+1
		}
		revision.Changes = []*logv1.ImportedChange{{Change: &logv1.ImportedChange_Put{Put: kv}}}
	}
	cmd.Revisions = []*logv1.ImportedRevision{revision}
	return cmd
}

// learnImport records what was imported.
func (g *generator) learnImport(cmd *logv1.ImportKeys) {
	if part := cmd.GetPart(); part != nil {
		clear(g.copied)
		for _, kv := range part.GetKeys() {
			g.copied[string(kv.GetKey())] = kv
		}
	}
	for _, revision := range cmd.GetRevisions() {
		for _, change := range revision.GetChanges() {
			if kv := change.GetPut(); kv != nil {
				g.copied[string(kv.GetKey())] = kv
			} else {
				delete(g.copied, string(change.GetDelete().GetKey()))
			}
		}
	}
}

func (g *generator) enqueue() *logv1.Enqueue {
	e := &logv1.Enqueue{
		Queue: g.queue(), Body: g.value(), Priority: g.small(3), DelayMs: int64(g.small(2)) * 800,
		MaxAttempts: 2, RetainMs: int64(g.small(2)) * 2000, Headers: map[string]string{"a": "1", "b": "2", "c": "3"},
	}
	if g.chance() {
		e.Group, e.AnyOrder = g.name("g", 2), g.chance()
	}
	if g.chance() {
		e.DedupId = g.name("d", 3)
	}
	if g.chance() {
		e.Lane, e.TimeoutMs = g.name("l", 2), g.sometimes(700)
	}
	return e
}

func (g *generator) claimJobs() *logv1.ClaimJobs {
	return &logv1.ClaimJobs{
		Queue: g.queue(), LeaseId: g.lease(), Max: g.small(3) + 1, ClaimMs: 2500, WaitMs: g.wait(), Card: g.card(),
	}
}

func (g *generator) ackJob() *logv1.AckJob {
	job := g.job()
	return &logv1.AckJob{Queue: job.queue, JobId: job.id, Receipt: job.receipt, Result: g.value()}
}

func (g *generator) txn(depth int) *logv1.Txn {
	txn := &logv1.Txn{}
	if g.rng.IntN(3) == 0 {
		name := g.mutex()
		txn.Guards = []*logv1.Guard{{Hold: &logv1.Guard_Mutex{Mutex: &logv1.MutexGuard{Name: name, Token: g.hold(name)}}}}
	}
	key, end := g.span()
	txn.Compares = []*logv1.Compare{{
		Key: key, RangeEnd: end, Target: logv1.CompareTarget_COMPARE_TARGET_MOD_REVISION,
		Operator: logv1.CompareOperator_COMPARE_OPERATOR_GREATER, Number: g.token() - 3,
	}}
	for range g.rng.IntN(4) {
		txn.Success = append(txn.Success, g.txnOp(depth))
	}
	for range g.rng.IntN(3) {
		txn.Failure = append(txn.Failure, g.txnOp(depth))
	}
	return txn
}

func (g *generator) txnOp(depth int) *logv1.TxnOp {
	switch g.rng.IntN(8) {
	case 0:
		key, end := g.span()
		return &logv1.TxnOp{Op: &logv1.TxnOp_Range{Range: &logv1.Range{Key: key, RangeEnd: end, Limit: int64(g.small(3))}}}
	case 1:
		return &logv1.TxnOp{Op: &logv1.TxnOp_DeleteRange{DeleteRange: g.deleteRange()}}
	case 2:
		if depth > 0 {
			return &logv1.TxnOp{Op: &logv1.TxnOp_Txn{Txn: g.txn(depth - 1)}}
		}
		return &logv1.TxnOp{Op: &logv1.TxnOp_Enqueue{Enqueue: g.enqueue()}}
	case 3:
		claim := g.claimJobs()
		claim.WaitMs = 0
		return &logv1.TxnOp{Op: &logv1.TxnOp_ClaimJobs{ClaimJobs: claim}}
	case 4:
		return &logv1.TxnOp{Op: &logv1.TxnOp_AckJob{AckJob: g.ackJob()}}
	default:
		return &logv1.TxnOp{Op: &logv1.TxnOp_Put{Put: g.put()}}
	}
}

// rare has the kinds that would remove the state that others build up.
var rare = map[string]bool{
	"claim_epoch": true, "drop_namespace": true, "compute_hash": true, "compact": true, "replace_node": true,
	"revoke_lease": true, "abandon_lease": true, "break_mutex": true, "hand_over": true, "cancel_job": true, "bury_job": true,
}

// command generates one command; kinds is the sorted keys of bodies.
func (g *generator) command(kinds []string) *logv1.Command {
	if len(g.retries) > 0 && g.rng.IntN(10) == 0 {
		return g.retries[len(g.retries)-1-g.rng.IntN(min(8, len(g.retries)))].CloneVT()
	}
	kind := kinds[g.rng.IntN(len(kinds))]
	for rare[kind] && g.rng.IntN(6) > 0 {
		kind = kinds[g.rng.IntN(len(kinds))]
	}
	c := &logv1.Command{NamespaceId: 1 + uint32(g.rng.IntN(5))/4}
	bodies[kind](g, c)
	g.caller(c)
	if g.rng.IntN(4) == 0 {
		client := g.name("client", 2)
		g.next[client]++
		n := g.next[client]
		c.RequestId = &logv1.RequestId{Client: client, Sequence: n, DoneBelow: n - min(n, 5) + 1}
		g.retries = append(g.retries, c)
	}
	return c
}

// learn records tokens and jobs of a result for later commands.
func (g *generator) learn(command *logv1.Command, result *logv1.Result) {
	if reservation := result.GetTakeRate().GetReservation(); reservation != nil {
		g.reservation = reservation
	}
	for _, n := range []int64{
		result.GetAcquireMutex().GetToken(), result.GetAcquireMutex().GetTicket(),
		result.GetCampaign().GetTerm(), result.GetCampaign().GetTicket(),
		result.GetClaimJobs().GetTicket(), result.GetRefusal().GetToken(),
	} {
		if n > 0 {
			g.tokens = append(g.tokens, n)
		}
	}
	if command.GetNamespaceId() == importNamespace {
		g.imported = max(g.imported, result.GetRevision())
		if result.GetImportKeys() != nil && !result.GetReplayed() {
			g.learnImport(command.GetImportKeys())
		}
	}
	switch {
	case result.GetAcquireMutex().GetToken() > 0:
		g.holds[command.GetAcquireMutex().GetName()] = result.GetAcquireMutex().GetToken()
	case result.GetAcquireLocks().GetToken() > 0:
		for _, part := range command.GetAcquireLocks().GetParts() {
			g.holds[part.GetName()] = result.GetAcquireLocks().GetToken()
		}
	case result.GetReleaseMutex() != nil:
		g.holds[command.GetReleaseMutex().GetName()] = result.GetReleaseMutex().GetNextToken()
	case result.GetCampaign().GetTerm() > 0:
		g.holds[command.GetCampaign().GetName()] = result.GetCampaign().GetTerm()
	case result.GetResign() != nil:
		g.holds[command.GetResign().GetName()] = result.GetResign().GetNextTerm()
	case result.GetEnqueue() != nil:
		g.jobs = append(g.jobs, claimed{queue: command.GetEnqueue().GetQueue(), id: result.GetEnqueue().GetJobId()})
	}
	for _, job := range result.GetClaimJobs().GetJobs() {
		g.jobs = append(g.jobs, claimed{
			queue: command.GetClaimJobs().GetQueue(), id: job.GetJobId(), receipt: job.GetReceipt(),
		})
	}
}

// log generates a log of many entries, and applies each to r, because later commands
// depend on earlier results.
func (g *generator) log(r *replica, entries int) []dbsm.Entry {
	kinds := slices.Sorted(maps.Keys(bodies))
	for range 3 { // what the others need
		kinds = append(kinds, "grant_lease", "renew_lease", "put", "enqueue", "claim_jobs")
	}

	epoch, clock := uint64(1), int64(0)
	log := []dbsm.Entry{claim(1, epoch, clock)}
	r.update(log[0])
	for len(log) < entries {
		index := log[len(log)-1].Index + 1 + uint64(g.rng.IntN(5)/4)
		clock += int64(g.rng.IntN(200))
		commands := []*logv1.Command{g.command(kinds)}
		var e dbsm.Entry
		switch g.rng.IntN(40) {
		case 0:
			epoch++
			e, commands = claim(index, epoch, clock-500), make([]*logv1.Command, 1)
		case 1:
			e = batch(index, epoch-1, clock, commands...)
		default:
			for range g.rng.IntN(6) {
				commands = append(commands, g.command(kinds))
			}
			e = batch(index, epoch, clock, commands...)
		}
		log = append(log, e)
		r.update(e)
		for i, result := range r.results[index] {
			g.learn(commands[i], result)
		}
	}
	return log
}

// Every command must be generated, including new ones.
func TestEveryCommandIsGenerated(t *testing.T) {
	fields := (&logv1.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range fields.Len() {
		name := string(fields.Get(i).Name())
		if bodies[name] == nil {
			t.Errorf("the generator does not make %s; add it to bodies in generator_bodies_test.go", name)
			continue
		}
		c := &logv1.Command{}
		bodies[name](newGenerator(1), c)
		if !c.ProtoReflect().Has(fields.Get(i)) {
			t.Errorf("what bodies makes for %s is something else", name)
		}
	}
	if len(bodies) != fields.Len() {
		t.Errorf("%d kinds are generated, %d exist", len(bodies), fields.Len())
	}
}
