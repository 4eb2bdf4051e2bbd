package drill

import (
	"archive/zip"
	"bytes"
	_ "embed"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// previousData is the data directory of a single node of the last release. testdata/previous.sh writes it.
//
//go:embed testdata/previous.zip
var previousData []byte

// oldSchedule is a backup of release 0.2.0 from 2 January 2027, whose schedule fires at noon on each Friday the 13th.
// testdata/schedule.sh writes it.
//
//go:embed testdata/schedule.backup
var oldSchedule []byte

// restoreOldSchedule restores a schedule whose expression now matches every Friday and every 13th.
func restoreOldSchedule(s *site) {
	s.launch()
	friday := time.Date(2027, time.January, 22, 12, 0, 0, 0, time.UTC) // after three such days
	s.moveClocks(time.Until(friday)-time.Hour, s.Nodes()...)
	s.sleep(2 * time.Second) // until the nodes have compared their clocks
	s.OK(s.restoreNamespace("old", oldSchedule))
	s.await("P9", "whether a node has warned", func() any {
		return slices.ContainsFunc(s.Nodes(), func(n *rig.Node) bool { return n.Logged("expression has changed") })
	}, true)
	schedule := s.dial(conclave.WithNamespace("old")).Schedule("report")
	state := func() any {
		info := must(schedule.Info(s.ctx))
		return []any{info.Jobs, info.MissedTimes, slices.IndexFunc(info.Next, friday.Equal)}
	}
	s.sleep(11 * time.Second) // a leader checks the time at least this often
	s.Equal("P9", "the jobs, the missed times and the position of the next Friday", state(), "[0 0 0]")
	s.OK(s.retry(func() error { return s.root.MoveLeader(s.ctx, oneOf(s, s.Nodes()...).Name(), rig.DefaultShard) }))
	s.moveClocks(time.Hour, s.Nodes()...)
	s.await("P9", "the jobs, the missed times and the position of that Friday", state, "[1 0 -1]")
}

// finalizeUpgrade runs this version on the data of the previous release, whose command format stays active.
func finalizeUpgrade(s *site) {
	ctx, first, others := s.ctx, s.Nodes()[0], s.Nodes()[1:]
	first.SetFlag("--initial-cluster", first.Name()+"="+first.PeerURL())
	s.start(first)
	c := s.at(first)
	newer := s.backup(c, conclave.BackupOptions{})
	s.wipe(first)
	s.unpack(first.Dir())
	s.start(first)
	s.join(first, others...)
	c = s.root
	s.Equal("U1", "a key of the previous release", must(c.Get(ctx, "previous")), "release")
	job := must(must(c.NewSession(ctx, conclave.WithTTL(time.Minute))).Worker("previous").Claim(ctx, 1))[0]
	s.Equal("U1", "a job of the previous release", string(job.Body), "job")
	s.OK(job.Ack(ctx))

	keys, hold := s.write(c, ledger{}), s.hold(c, 2*time.Minute)
	s.OK(s.Healthy(ctx))
	down := oneOf(s, s.Nodes()...)
	s.crash(down)
	running := s.at(s.except(down)[0])
	must(running.Namespaces(ctx)) // waits for a leader
	s.Rejected(manual, "a finalization while a node is down", errOf(running.FinalizeUpgrade(ctx)), conclave.ErrWrongState)
	s.start(down)
	s.Rejected("S4", "the restore of a newer backup", s.restoreNamespace("rejected", newer), conclave.ErrNotUpgraded)
	s.writing(c, keys, func() {
		if s.rand.IntN(2) == 0 {
			s.disturbed(s.Nodes(), func() { s.OK(s.retry(func() error { return errOf(c.FinalizeUpgrade(ctx)) })) })
			return
		}
		for _, n := range s.Nodes() {
			s.sleep(3 * time.Second)
			s.Require(manual, !must(c.Upgrade(ctx)).Finalized, "the upgrade was finalized before the time of %s", n.Name())
			n.SetFlag("--finalize-after", "1s")
			s.crash(n)
			s.start(n)
		}
	})
	for _, n := range s.Nodes() {
		at := s.at(n)
		s.await(manual, "whether the upgrade is finalized", func() any { return must(at.Upgrade(ctx)).Finalized }, true)
	}
	s.Accepted("S4", "the restore of a newer backup after the finalization", s.restoreNamespace("copy", newer))
	s.crash(s.Nodes()...) // they apply entries of both formats again
	s.start(s.Nodes()...)
	s.verify("U1", c, keys)
	s.Accepted("U1", "the guard of a hold from before the finalization", s.tryGuard(c, hold))
}

// unpack writes previousData durably.
func (s *site) unpack(dir string) {
	archive := must(zip.NewReader(bytes.NewReader(previousData), int64(len(previousData))))
	s.OK(fs.WalkDir(archive, ".", func(name string, entry fs.DirEntry, err error) error {
		if s.OK(err); entry.IsDir() {
			return fileutil.MkdirAll(filepath.Join(dir, name))
		}
		return fileutil.WriteFile(filepath.Join(dir, name), must(fs.ReadFile(archive, name)))
	}))
}
