package statemachine

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
	"github.com/conclavehq/conclave/statemachine/feed"
)

func (r *replica) compacting() bool {
	return r.query(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}}).GetGetHead().GetCompacting()
}

// overwrites returns the first entries of a log, which write n versions of a few keys.
func overwrites(n int) []dbsm.Entry {
	puts := make([]*logv1.Command, n)
	for i := range puts {
		puts[i] = put(fmt.Sprint("k", i%7), "v")
	}
	return []dbsm.Entry{claim(1, 1, 10), batch(2, 1, 10, puts...)}
}

// Promise S1: a compaction in steps survives a crash, a snapshot and a leader change at every step.
func TestCompactionStepsSurvive(t *testing.T) {
	const versions = 7000
	log := append(overwrites(versions), batch(3, 1, 20, compact(versions)))
	for epoch := uint64(2); epoch <= 4; epoch++ {
		index := uint64(len(log) + 1)
		log = append(log, claim(index, epoch, 20), batch(index+1, epoch, 20, expire(), put("k0", "later")))
	}
	steady, disturbed := open(t, t.TempDir()), open(t, t.TempDir())
	rng := rand.New(rand.NewPCG(1, 1))
	for i, e := range log {
		steady.update(e)
		disturbed.update(log[disturbed.Applied() : i+1]...)
		same(t, "records", steady.dump(), disturbed.dump())
		due, armed := disturbed.NextDue()
		if want := i >= 2 && i < len(log)-1; disturbed.compacting() != want || armed != want || armed && due > 0 {
			t.Fatalf("after entry %d: compacting %v, timer %v at %d", e.Index, disturbed.compacting(), armed, due)
		}
		if i%2 == 0 {
			disturbed = crash(rng, disturbed)
		} else {
			disturbed = transfer(rng, disturbed)
		}
	}
	if records := len(steady.dump()); records > 30 {
		t.Errorf("%d records are left", records)
	}
}

// Promise S4: an entry of format 8 compacts in one step, as on the nodes that have not been upgraded.
func TestCompactionOfFormat8(t *testing.T) {
	const versions = 3000
	r := open(t, t.TempDir())
	r.update(overwrites(versions)...)
	r.update(dbsm.Entry{Index: 3, Cmd: entry.Append(nil, &logv1.Header{Epoch: 1, BatchId: 3, Format: 8}, compact(versions))})
	if removed := r.results[3][0].GetCompact().GetRemovedVersions(); removed != versions-1-7 || r.compacting() {
		t.Errorf("removed %d versions; compacting: %v", removed, r.compacting())
	}
}

// large writes keys under "big/" that together exceed streamBytes, every third one with lease 1.
func large(r *replica) (keys int) {
	keys = streamBytes/(64<<10) + 10
	commands := []*logv1.Command{grantLease(1, 60_000)}
	for i := range keys {
		command := put(fmt.Sprintf("big/%04d", i), strings.Repeat("v", 64<<10))
		if i%3 == 0 {
			command.GetPut().LeaseId = 1
		}
		commands = append(commands, command)
	}
	r.must(commands...)
	return keys
}

// A streamed delete stores the same records as one in memory, which is what older versions do.
// Promise D4: watchers get all events of its commit, in order.
func TestLargeDelete(t *testing.T) {
	streamed, plain := open(t, t.TempDir()), open(t, t.TempDir())
	keys := large(streamed)
	large(plain)
	head := streamed.kvRevision()
	watcher := watchAll(t, streamed, head+1)
	streamed.must(put("a", "1"))
	same(t, "events", []string{fmt.Sprint(head+1, " a")}, told(t, watcher, 1))
	plain.must(put("a", "1"))

	commands := func(previous bool) []*logv1.Command {
		prefix := deleteKey("big/", "big0")
		prefix.GetDeleteRange().Previous = previous // which needs the keys in memory
		return []*logv1.Command{put("big/new", "2"), prefix, put("big/0001", "3"), put("z", "4")}
	}
	elsewhere, inside := streamed.Subscribe(feed.KV(1, []byte("y"), []byte{0})), streamed.Subscribe(feed.KV(1, []byte("big/0001"), nil))
	defer elsewhere.Close()
	defer inside.Close()
	results := streamed.must(commands(false)...)
	if events, err := elsewhere.Next(t.Context()); err != nil || len(events.Events) != 1 {
		t.Errorf("a subscription to other keys got %v, %v", events, err)
	}
	if events, err := inside.Next(t.Context()); !errors.Is(err, feed.ErrLagging) {
		t.Errorf("a subscription to a deleted key got %v, %v", events, err)
	}
	plain.must(commands(true)...)
	same(t, "deleted", int64(keys+1), results[1].GetDeleteRange().GetDeleted())
	same(t, "records", plain.dump(), streamed.dump())

	want := []string{fmt.Sprint(head+2, " big/new")}
	for i := range keys {
		want = append(want, fmt.Sprintf("%d -big/%04d", head+3, i))
	}
	want = append(want, fmt.Sprint(head+3, " -big/new"), fmt.Sprint(head+4, " big/0001"), fmt.Sprint(head+5, " z"))
	same(t, "events", want, told(t, watcher, len(want)))

	// The commit is a file, so it is durable without a Sync.
	same(t, "records after a crash", plain.dump(), open(t, copied(t, streamed)).dump())
}

// A delete whose previous values cannot be returned is rejected, and changes nothing.
func TestLargeDeleteWithPreviousValues(t *testing.T) {
	r := open(t, t.TempDir())
	for i := range 17 {
		r.must(put(fmt.Sprint("big/", i), strings.Repeat("v", 1<<20)))
	}
	before := r.kvRevision()
	prefix := deleteKey("big/", "big0")
	prefix.GetDeleteRange().Previous = true
	if got := reason(r.do(prefix)[0]); got != logv1.Reason_REASON_TOO_MANY || r.kvRevision() != before || r.get("big/3") == "" {
		t.Errorf("reason %v, revision %d after %d", got, r.kvRevision(), before)
	}
}

func TestRenewalDeadline(t *testing.T) {
	r := open(t, t.TempDir())
	r.doAt(1000, grantLease(1, 500), grantLease(2, 100))
	r.doAt(1200, put("k", "v"))
	renew := func(lease int64) *logv1.Command {
		return &logv1.Command{NamespaceId: 1, Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: lease}}}
	}
	for command, want := range map[*logv1.Command]int64{renew(1): 1500, renew(2): 0, renew(3): 0, put("k", "v"): 0} {
		encoded, err := command.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		if got, ok := r.RenewalDeadline(encoded); ok != (want != 0) || ok && got != want {
			t.Errorf("%v: deadline %d, %v; want %d", command, got, ok, want)
		}
	}
}

// Guarantee L3: the end of a lease deletes its keys and no others, with the same records and events
// whether or not they form a range.
func TestLeaseWithManyKeys(t *testing.T) {
	const keys = 1100
	fill := func(others ...*logv1.Command) *replica {
		r := open(t, t.TempDir())
		commands := append(others, grantLease(1, 60_000), put("k", "before"), put(fmt.Sprint("k", keys+999, "\x00"), "after"))
		for i := range keys {
			command := put(fmt.Sprint("k", 1000+i), strings.Repeat("v", streamBytes/keys))
			command.GetPut().LeaseId = 1
			commands = append(commands, command)
		}
		r.must(commands...)
		r.doAt(timeStepMS) // so that any kind of delete records its time
		return r
	}
	revoke := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: 1}}}
	adjacent, plain, apart := fill(), fill(), fill(put("k1500x", "between"))
	for _, r := range []*replica{adjacent, apart} {
		head := r.kvRevision()
		watcher := watchAll(t, r, head+1)
		same(t, "released", int64(keys), r.must(revoke)[0].GetRevokeLease().GetReleased())
		for i, event := range told(t, watcher, keys) {
			same(t, "event", fmt.Sprint(head+1, " -k", 1000+i), event)
		}
	}
	same(t, "the key between", "between", apart.get("k1500x"))
	inMemory := deleteKey("k1000", fmt.Sprint("k", keys+999, "\x00"))
	inMemory.GetDeleteRange().Previous = true
	plain.must(inMemory, revoke)
	same(t, "records", plain.dump(), adjacent.dump())
}

// The large keys of a lease are streamed also if other keys lie between them. The records and events
// are those of single deletes.
func TestLeaseWithScatteredKeys(t *testing.T) {
	const keys, size = 60, streamBytes / 20
	name := func(i int) string { return fmt.Sprint("k", 100+i) }
	leased := func(i int) *logv1.Command {
		command := put(name(i), strings.Repeat("v", size))
		command.GetPut().LeaseId = 1
		return command
	}
	streamed, plain := open(t, t.TempDir()), open(t, t.TempDir())
	var singly []*logv1.TxnOp
	var want []string
	for _, r := range []*replica{streamed, plain} {
		r.must(grantLease(1, 60_000))
		for i := range keys {
			r.must(leased(i), put(name(i)+"x", "between"))
		}
	}
	head := streamed.kvRevision()
	for i := range keys {
		singly = append(singly, &logv1.TxnOp{Op: &logv1.TxnOp_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte(name(i))}}})
		want = append(want, fmt.Sprint(head+3, " -", name(i)))
	}
	watcher := watchAll(t, streamed, head+3)
	last := streamed.Subscribe(feed.KV(1, []byte(name(keys-1)), nil))
	defer last.Close()
	revoke := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: 1}}}
	// The same commit changes keys of the range before and after.
	results := streamed.must(leased(40), put(name(41)+"x", "before"), revoke, put(name(50), "after"))
	plain.must(leased(40), put(name(41)+"x", "before"),
		&logv1.Command{NamespaceId: 1, Body: &logv1.Command_Txn{Txn: &logv1.Txn{Success: singly}}}, revoke, put(name(50), "after"))
	same(t, "released", int64(keys), results[2].GetRevokeLease().GetReleased())
	same(t, "records", plain.dump(), streamed.dump())
	same(t, "events", want, told(t, watcher, keys)[:keys])
	if events, err := last.Next(t.Context()); !errors.Is(err, feed.ErrLagging) {
		t.Errorf("the delete was not streamed: %v, %v", events, err)
	}
}

// A defragmentation waits for a compaction, also in a restored namespace whose clock is behind the shard's.
func TestReclaimAwaitsTheSweepOfARestoredNamespace(t *testing.T) {
	const versions = 3000
	source, r := open(t, t.TempDir()), open(t, t.TempDir())
	source.update(overwrites(versions)...)
	r.doAt(5000, restorePart(1, 0), restorePart(1, 1, source.recordsOf()...), restoreHead(1, 2, source.kvRevision(), source.Clock()))
	r.must(compact(versions))
	if !r.sweeping() {
		t.Error("the sweep is not noticed")
	}
	r.must(expire())
	if r.sweeping() || r.compacting() {
		t.Error("the sweep has not ended")
	}
}

// A namespace's backup has nothing of an unfinished compaction, which older versions cannot restore.
func TestBackupDuringCompaction(t *testing.T) {
	const versions = 3000
	r := open(t, t.TempDir())
	r.update(overwrites(versions)...)
	r.must(compact(versions - 10))
	backups := func() (dumps []string) {
		for _, from := range []int64{0, versions - 5} {
			token, err := r.PrepareSnapshot()
			var saved bytes.Buffer
			if err = errors.Join(err, r.SaveNamespace(token, 1, from, &saved, nil)); err != nil {
				t.Fatal(err)
			}
			restored := open(t, t.TempDir())
			restored.recover(saved.Bytes())
			dumps = append(dumps, fmt.Sprint(restored.recordsOf()))
		}
		return dumps
	}
	same(t, "compacting", true, r.compacting())
	during := backups()
	r.must(expire())
	same(t, "compacting", false, r.compacting())
	same(t, "records", backups(), during)
}

// A replica that catches up gets many entries at once. It commits in between, so that it does not hold
// all of their changes in memory.
func TestLargeUpdateCommitsInParts(t *testing.T) {
	r := open(t, t.TempDir())
	log := []dbsm.Entry{claim(1, 1, 10)}
	for index := uint64(2); index < 18; index++ {
		log = append(log, batch(index, 1, 10, put(fmt.Sprint("k", index), strings.Repeat("v", 1<<20))))
	}
	commits := map[uint64]int{} // entries by the index at which their commit ended
	r.config.Results = func(uint64, []*logv1.Result) { commits[r.Applied()]++ }
	r.update(log...)
	for index, entries := range commits {
		if entries > 5 {
			t.Errorf("the commit at %d has %d entries", index, entries)
		}
	}
	if len(commits) == 0 || r.get("k17") == "" {
		t.Errorf("commits: %v", commits)
	}
}

// One ExpireTimers holds the values that it deletes in memory, so their size counts as work.
func TestExpiryOfLargeValuesTakesSteps(t *testing.T) {
	const leases, size = 20, 1 << 20
	r := open(t, t.TempDir())
	for id := int64(1); id <= leases; id++ {
		command := put(fmt.Sprint("k", id), strings.Repeat("v", size))
		command.GetPut().LeaseId = id
		r.must(grantLease(id, 60_000), command)
	}
	r.update(claim(r.Applied()+1, r.Epoch()+1, r.Clock()+120_000))
	for _, want := range []int{8, 8, 4} {
		same(t, "expired leases", want, len(r.must(expire())[0].GetExpireTimers().GetExpiredLeaseIds()))
	}
}

// A watcher that accepts parts gets the same events as any other, a bounded number at a time. Only
// the last part of a revision completes it, also if the filter leaves nothing of the revision's end.
func TestWatchReadsLargeRevisionsInParts(t *testing.T) {
	const keys = 25
	r := open(t, t.TempDir())
	r.historyEvents = 2
	first := r.kvRevision() + 1
	ops := []*logv1.TxnOp{{Op: &logv1.TxnOp_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte("a"), RangeEnd: []byte("b")}}}}
	for i := range keys {
		r.must(put(fmt.Sprint("a", i), "v"))
		ops = append(ops, &logv1.TxnOp{Op: &logv1.TxnOp_Put{Put: &logv1.Put{Key: fmt.Append(nil, "b", i)}}})
	}
	r.must(&logv1.Command{NamespaceId: 1, Body: &logv1.Command_Txn{Txn: &logv1.Txn{Success: ops}}}, put("c", "v"))
	for _, req := range []feed.WatchRequest{
		{Key: []byte{0}, RangeEnd: []byte{0}}, {Key: []byte{0}, RangeEnd: []byte{0}, NoPut: true},
		{Key: []byte{0}, RangeEnd: []byte{0}, NoDelete: true}, {Key: []byte("a1"), RangeEnd: []byte("a3")},
	} {
		req.Namespace, req.StartRevision = 1, first
		read := func(inParts bool) (events []string, most int) {
			w, err := r.Watch(req)
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			if inParts {
				w.AcceptParts()
			}
			for complete := int64(0); ; {
				batch, caughtUp, err := w.CatchUp()
				if err == nil {
					err = w.Parts(batch, func(part feed.WatchBatch) error {
						for _, event := range part.Events {
							revision := event.GetKv().GetModRevision()
							if revision <= complete || part.Partial != (revision > part.Revision) {
								t.Errorf("revision %d after %d in a part up to %d, partial: %v", revision, complete, part.Revision, part.Partial)
							}
							events = append(events, fmt.Sprintf("%d %v %s", revision, event.GetType(), event.GetKv().GetKey()))
						}
						batch, complete, most = part, part.Revision, max(most, len(part.Events))
						return nil
					})
				}
				if err != nil || batch.Partial {
					t.Fatalf("the last part is partial: %v, %v", batch.Partial, err)
				}
				if caughtUp {
					return events, most
				}
			}
		}
		want, whole := read(false)
		got, most := read(true)
		same(t, "events", want, got)
		if limit := (splitFactor + 1) * r.historyEvents; most > limit || whole <= limit {
			t.Errorf("up to %d events at once, and %d without parts", most, whole)
		}
	}
}

// One entry of small commands can replace many large values. Past a size, they are streamed, with the
// records and events of separate entries.
func TestEntryThatReplacesLargeValues(t *testing.T) {
	const keys = 48
	streamed, plain := open(t, t.TempDir()), open(t, t.TempDir())
	name := func(i int) string { return fmt.Sprint("k", 100+i) }
	var commands []*logv1.Command
	for i := range keys {
		for _, r := range []*replica{streamed, plain} {
			r.must(put(name(i), strings.Repeat(fmt.Sprint(i%10), 512<<10)))
		}
		commands = append(commands, []*logv1.Command{put(name(i), "small"), deleteKey(name(i), ""), deleteKey(name(i), name(i)+"z")}[i%3])
	}
	commands = append(commands, put(name(keys-3), "again"), put(name(keys-2), "again"))
	head := streamed.kvRevision()
	watcher, last := watchAll(t, streamed, head+1), streamed.Subscribe(feed.KV(1, []byte(name(keys-3)), nil))
	defer last.Close()
	streamed.must(commands...)
	for _, command := range commands {
		plain.must(command)
	}
	same(t, "records", fmt.Sprint(plain.recordsOf()), fmt.Sprint(streamed.recordsOf()))
	same(t, "events", told(t, watchAll(t, plain, head+1), len(commands)), told(t, watcher, len(commands)))
	if events, err := last.Next(t.Context()); !errors.Is(err, feed.ErrLagging) {
		t.Errorf("the put was not streamed: %v, %v", events, err)
	}
	// Only a streamed commit is durable without a Sync.
	same(t, "the last put after a crash", "again", open(t, copied(t, streamed)).get(name(keys-2)))
}
