package drill

import (
	"bytes"
	"fmt"
	"iter"
	"path/filepath"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// Recovery has the procedures that found a new cluster.
var Recovery = []Drill{
	{Name: "restore-cluster", Proves: []string{"C4", "D4", "R2", "R3", "R7"}, nodes: 3, production: true, run: restoreCluster},
	{Name: "save-stopped", Proves: []string{"C4", "D1", "R2"}, nodes: 3, run: saveStopped},
	{Name: "force-cluster", Proves: []string{"C4", "R2", "R7"}, nodes: 3, run: forceCluster},
	{Name: "standby", Proves: []string{"H1", "H2"}, nodes: 3, run: standby},
}

// restore replaces the data of all nodes, one of which loses power during its first start.
func (s *site) restore(file []byte) {
	s.wipe(s.Nodes()...)
	for _, n := range s.Nodes() {
		s.OK(n.Restore(file))
	}
	s.crash(s.Nodes()...) // a completed restore is durable
	for _, n := range s.Nodes() {
		s.OK(n.Start(s.ctx))
	}
	s.disturbed(s.Nodes(), func() {})
	s.ready(s.Nodes()...)
	s.root = s.dial()
}

func restoreCluster(s *site) {
	const ttl = 20 * time.Second
	s.launch("--auto-compaction-retention", "1h")
	ctx, old := s.ctx, s.root
	s.OK(old.GrantPermission(ctx, "backup", conclave.Permission{Thing: "backup", Rights: []string{"read"}}))
	s.OK(old.AddUser(ctx, "backup", password, "backup"))
	saver := s.as(conclave.WithUser("backup", password))
	keys := s.write(old, ledger{})
	must(old.Put(ctx, "leased", "", conclave.WithLease(must(old.GrantLease(ctx, conclave.WithTTL(time.Hour))))))
	s.issue(old)
	s.disturbed(s.Nodes(), func() { s.backup(saver, conclave.BackupOptions{All: true}) })
	hold := s.hold(old, ttl)
	file := s.backup(saver, conclave.BackupOptions{All: true})
	id, _, err := old.Members(ctx)
	stored := conclave.StoredBackup{All: true, ClusterID: must(id, err)}
	s.Accepted(manual, "the confirmation of a backup", saver.ConfirmBackup(ctx, stored))

	next, stop := iter.Pull2(old.Watch(ctx, "ledger/", conclave.WithPrefix(), conclave.FromRevision(must(old.Put(ctx, "ledger/lost", "")))))
	defer stop()
	_, err, _ = next()
	s.OK(err)
	lost, began := s.issue(old), time.Now()
	s.restore(file)
	s.verify(manual, s.root, keys)
	s.Accepted(manual, "a read of a key whose lease has no grant", errOf(s.root.Get(ctx, "leased")))
	s.Rejected("R3", "a guard of the old cluster", s.tryGuard(s.root, hold), conclave.ErrGuardFailed)
	s.requireAbove(s.root, lost)
	s.write(s.root, keys)
	_, err, _ = next()
	s.Rejected("D4", "a watch of the old cluster", err, conclave.ErrClusterReplaced)
	s.Rejected(manual, "a restored user's write", errOf(saver.Put(ctx, "k", "")), conclave.ErrPermissionDenied)
	s.Require(manual, saver.ConfirmBackup(ctx, stored) != nil, "the new cluster has confirmed a backup of the old one")
	s.hold(s.root, ttl)
	s.Require("R7", !hold.Held() && time.Since(began) > ttl, "a restored lock was granted after %v; its TTL is %v", time.Since(began), ttl)
}

// saveStopped recovers from the directories of a majority, which has every acknowledged write.
func saveStopped(s *site) {
	s.launch()
	must(s.Place(s.ctx, 3))
	keys, behind := s.write(s.root, ledger{}), oneOf(s, s.Nodes()...)
	behind.Terminate() // this flushes its state
	<-behind.Exited()
	s.write(s.root, keys)
	last := s.issue(s.root)
	s.crash(s.except(behind)...)
	current := oneOf(s, s.except(behind)...)
	if s.rand.IntN(2) == 0 { // then one node has the state, and the other the log
		s.OK(fileutil.RemoveAll(filepath.Join(current.Dir(), "sm", fmt.Sprint(rig.DefaultShard, "-", current.Name()[1:]))))
	}
	var file bytes.Buffer
	s.OK(s.Save(&file, oneOf(s, []*rig.Node{behind, current}, []*rig.Node{current, behind})...))
	s.restore(file.Bytes())
	s.verify("D1", s.root, keys)
	s.requireAbove(s.root, last)
}

func forceCluster(s *site) {
	const force = "--force-new-cluster"
	s.launch()
	keys, survivor := s.write(s.root, ledger{}), oneOf(s, s.Nodes()...)
	others, hold := s.except(survivor), s.hold(s.root, time.Minute)
	s.OK(s.Healthy(s.ctx))
	s.crash(survivor)
	must(s.root.Put(s.ctx, "ledger/lost", ""))
	lost := s.issue(s.root)
	reject := func(why string) {
		s.OK(survivor.StartWith(s.ctx, force))
		survivor.Doom()
		s.exits(survivor, why)
	}
	reject("which was forced although it has a quorum")
	s.wipe(others...)
	reject("whose rejected flag was left in place")
	s.OK(survivor.Start(s.ctx))
	s.sleep(10 * time.Second)
	s.crash(survivor)
	cancel := survivor.Disk().(rig.SimulatedDisk).PowerLossAt(1+s.rand.IntN(600), func(string) { survivor.Doom() })
	s.OK(survivor.StartWith(s.ctx, force))
	pause.Unless(s.ctx, survivor.Exited(), 5*time.Second)
	cancel()
	s.crash(survivor)
	s.OK(survivor.StartWith(s.ctx, force))
	s.ready(survivor)
	c := s.at(survivor)
	s.verify(manual, c, keys)
	s.requireAbove(c, lost)
	s.writing(c, keys, func() { s.join(survivor, others...) })
	s.await("R7", "whether the old holder continues", func() any { return hold.Held() }, false)
	s.crash(survivor)
	s.OK(survivor.StartWith(s.ctx, force)) // a forgotten setting is ignored
	s.ready(survivor)
	s.awaitVoters(c)
	s.verify(manual, s.at(others[0]), keys)
}
