package workload

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var transferScenarios = []Scenario{
	{Name: "import", Workload: history.DataScenarios, Proves: []string{"I1", "I2", "I3", "I4", "I5", "I6", "I7"}, run: importKeys},
	{Name: "restore", Workload: history.DataScenarios, Proves: []string{"C4", "R2", "R3"}, Every: 20 * time.Second, run: restoreLiveNamespace},
	{Name: "revert", Workload: history.DataScenarios, run: revertMistake},
}

// inFull prints keys with all their fields.
func inFull(kvs ...conclave.KV) (all []string) {
	for _, kv := range kvs {
		all = append(all, fmt.Sprintf("%s=%s@%d/%d/%d/%d", kv.Key, kv.Value, kv.Created, kv.Modified, kv.Version, kv.Lease))
	}
	return all
}

func importKeys(t *trial) {
	const lease = 7
	ctx, c := t.ctx, t.sdk
	at := must(c.Put(ctx, "own", ""))
	base := at + 100
	send := func(b conclave.ImportBatch) error {
		b.Source, b.Expected = cmp.Or(b.Source, "source"), at
		result, err := c.ImportKeys(ctx, b)
		at = max(at, result.Revision)
		return err
	}
	part := func(p conclave.ImportPart) error { return send(conclave.ImportBatch{Part: &p}) }
	follow := func(changes ...conclave.ImportedChange) error {
		return send(conclave.ImportBatch{Revisions: []conclave.ImportedRevision{{Revision: at + 1, Changes: changes}}})
	}
	key := func(name string) conclave.KV {
		return conclave.KV{Key: name, Value: []byte(t.load.value()), Created: base - 50, Modified: base - 10, Version: 2 + t.rand.Int64N(9)}
	}
	stale := conclave.ImportPart{Revision: base - 1, First: true, To: "m", Keys: []conclave.KV{key("a"), key("gone")}}
	t.Rejected("I4", "an import beside a key", part(stale), conclave.ErrNamespaceNotEmpty)
	at = must(c.Delete(ctx, "own")).Revision
	t.OK(part(stale))
	t.Require("I5", !must(c.ImportStatus(ctx)).Complete, "the copy is complete after its first part")

	a, x, y := key("a"), key("x"), key("y")
	x.Lease = lease
	t.OK(send(conclave.ImportBatch{Leases: []conclave.StoredLease{{ID: lease, TTL: time.Second}}, Hold: 24 * time.Hour}))
	t.OK(part(conclave.ImportPart{Revision: base, First: true, To: "m", Keys: []conclave.KV{a}}))
	t.OK(part(conclave.ImportPart{Revision: base, Last: true, From: "m", Keys: []conclave.KV{x, y}}))
	t.sleep(1500 * time.Millisecond)
	t.Equal("I6", "the leases after their plain TTL", must(c.ExportLeases(ctx, 0)).Leases, []conclave.StoredLease{{ID: lease, TTL: time.Second}})
	t.Equal("I5", "the keys after the second copy", inFull(collect(c.All(ctx, "", conclave.WithPrefix()))...), inFull(a, x, y))
	t.Equal("I1", "the revision", t.revision(), base)
	t.Rejected("I1", "a copy of an earlier revision", part(stale), conclave.ErrImportConflict)
	t.Rejected("I2", "a read before the copy", errOf(c.Get(ctx, "a", conclave.AtRevision(base-1))), conclave.ErrCompacted)

	events := subscribe(t, c.Watch(ctx, "", conclave.WithPrefix(), conclave.WithPrevious(), conclave.FromRevision(base+1)))
	next := conclave.KV{Key: "a", Created: a.Created, Modified: base + 1, Version: a.Version + 2}
	put, removal := conclave.ImportedChange{Put: &next}, conclave.ImportedChange{Delete: "x", To: "z", Count: 1}
	t.Rejected("I3", "a put that skips a version", follow(put), conclave.ErrImportConflict)
	next.Version--
	t.Rejected("I3", "a delete with the wrong count", follow(put, removal), conclave.ErrImportConflict)
	removal.Count++
	t.Accepted("I3", "the next revision", follow(put, removal))
	for _, before := range []conclave.KV{a, x, y} {
		e := events()
		t.Equal("I3", "an event", []any{e.Revision, e.KV.Key, e.Previous}, []any{base + 1, before.Key, before})
	}
	t.Equal("I7", "an export of the copy's revision", inFull(must(c.ExportKeys(ctx, "", "", base, false)).Keys...), inFull(a, x, y))
	t.OK(send(conclave.ImportBatch{Ended: []conclave.LeaseID{lease}}))
	t.Equal("I6", "the leases after their end at the source", len(collect(c.Leases(ctx))), 0)
	other := conclave.ImportBatch{Source: "other", Part: &conclave.ImportPart{Revision: base + 9, First: true, Last: true}}
	t.Rejected("I4", "another source", send(other), conclave.ErrImportConflict)
	at = must(c.Put(ctx, "own", ""))
	t.Rejected("I4", "an import after another write", follow(conclave.ImportedChange{Delete: "a", Count: 1}), conclave.ErrImportConflict)
}

// restoreLiveNamespace copies a namespace that has grants.
func restoreLiveNamespace(t *trial) {
	ctx := t.ctx
	guards := t.possess(t.session("owner"))
	saved := must(t.sdk.Put(ctx, "k", "saved"))
	must(t.sdk.Counter("ids").Take(ctx, 1))
	var file bytes.Buffer
	t.OK(t.sdk.ReadBackup(ctx, conclave.BackupOptions{From: saved * conclave.Revision(t.rand.IntN(2)), Stall: 5 * time.Second},
		func(in io.Reader) error { return errOf(file.ReadFrom(in)) }))
	last := must(t.sdk.Put(ctx, "k", "later"))
	issued := must(t.sdk.Counter("ids").Take(ctx, 100)).Last
	job := must(t.sdk.Queue("q").Enqueue(ctx, nil))
	restore := func(backup []byte) error {
		return errOf(t.sdk.RestoreNamespace(ctx, bytes.NewReader(backup), 1_000_000_000))
	}
	if t.chance(3) {
		t.Rejected(manual, "a restore into a namespace in use", restore(file.Bytes()), conclave.ErrNamespaceNotEmpty)
		t.Equal(manual, "the keys after it", t.keys(t.sdk), "[k=later owned=]")
	}
	t.sdk = t.newNamespace(t.name + "-copy")
	if t.chance(3) {
		t.Rejected(manual, "a truncated backup", restore(file.Bytes()[:1+t.rand.IntN(file.Len()-1)]), conclave.ErrInvalid)
	}
	t.OK(restore(file.Bytes()))
	t.Equal(manual, "the restored keys", t.keys(t.sdk), "[k=saved]")
	t.Equal(manual, "the restored grants", t.possessed(t.sdk), 0)
	for _, g := range guards {
		t.Rejected("R3", "a guard from before the restore", t.tryGuard(g), conclave.ErrGuardFailed)
	}
	token := must(t.session("next").Mutex("other").TryLock(ctx)).Token()
	t.Require("R2", int64(token) > int64(last) && token < 1<<53, "the token %d follows the revision %d", token, last)
	t.Require("R2", must(t.sdk.Queue("q").Enqueue(ctx, nil)) > job, "the job ID %d is issued again", job)
	t.Require("C4", must(t.sdk.Counter("ids").Take(ctx, 1)).First > issued, "IDs up to %d are issued again", issued)
}

// revertMistake checks which keys a revert skips.
func revertMistake(t *trial) {
	ctx, c, leased := t.ctx, t.sdk, conclave.WithLease(t.session("owner").ID())
	o := conclave.RevertOptions{DryRun: true}
	o.To = must(c.Txn().Then(conclave.OpPut("a", "1"), conclave.OpPut("b", "1"), conclave.OpPut("c", "1", leased)).Commit(ctx)).Revision
	must(c.Txn().Then(conclave.OpDelete("a"), conclave.OpPut("b", "2"), conclave.OpDelete("c"), conclave.OpPut("d", "2")).Commit(ctx))
	must(c.Put(ctx, "b", "3"))
	revert := func() string {
		collect(c.Revert(ctx, "", o))
		return t.keys(c)
	}
	t.Equal(manual, "the keys after a dry run", revert(), "[b=3 d=2]")
	o.DryRun = false
	t.Equal(manual, "the keys after a revert", revert(), "[a=1 b=3 d=2]")
	o.Overwrite, o.DeleteNew, o.Leased = true, true, true
	t.Equal(manual, "the keys after a revert that skips nothing", revert(), "[a=1 b=1 c=1]")
}
