package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/founders"
	"github.com/conclavehq/conclave/cluster/seed"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/restored"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// foundersGrace is how long a majority of the founders waits for the others.
const foundersGrace = 5 * time.Second

// found makes a node of a data directory that was prepared (prepare.go), once the founders have
// agreed. A crash at any point leaves a directory from which the next start continues.
func (c *Cluster) found(ctx context.Context) error {
	record, err := loadFounder(c.cfg.Dir)
	if err != nil {
		return err
	}
	member := exists(filepath.Join(c.cfg.Dir, identityFile))
	switch {
	case record == nil && member:
		return nil
	case record == nil && exists(filepath.Join(c.cfg.Dir, preparedDir)):
		return fmt.Errorf("a restore or conversion into %s was interrupted: run it again, or remove %s to start without its data",
			c.cfg.Dir, filepath.Join(c.cfg.Dir, preparedDir))
	case record == nil:
		return c.awaitFounders(ctx)
	}
	founder := founders.New(record.Record, func(next founders.Record) error {
		return founderRecord{Record: next, Token: record.Token, Mark: record.Mark}.save(c.cfg.Dir)
	})
	if !member {
		if err := c.checkPrepared(record); err != nil {
			return err
		}
	}
	c.founder.Store(&answeringFounder{Founder: founder, new: !member})
	if !member {
		if err := c.foundWith(ctx, founder, record.Token); err != nil {
			return err
		}
	}
	return os.RemoveAll(filepath.Join(c.cfg.Dir, preparedDir))
}

// checkPrepared returns an error unless this node can be made of the prepared data.
func (c *Cluster) checkPrepared(record *founderRecord) error {
	switch {
	case record.Name != c.cfg.Name:
		return fmt.Errorf("the data directory %s was prepared for node %q and not for %q: start it with --name %s",
			c.cfg.Dir, record.Name, c.cfg.Name, record.Name)
	case record.Source.Format > c.format:
		return fmt.Errorf("the data directory %s was prepared by a newer version of Conclave: start it with that version", c.cfg.Dir)
	case !exists(filepath.Join(c.cfg.Dir, preparedDir)):
		return lost(c.cfg.Name, "the data directory "+c.cfg.Dir+" has no identity")
	}
	return nil
}

// foundWith agrees with the other founders, and builds this node's replicas aside. They take
// their place when they are complete.
func (c *Cluster) foundWith(ctx context.Context, founder *founders.Founder, token string) error {
	plan, err := founder.Agree(ctx, founders.Options{Call: c.callFounder, Grace: foundersGrace, Log: c.log})
	if err != nil {
		return err
	}
	f := c.planned(founder.Record(), plan, token)
	if err := c.linkLog(f); err != nil {
		return err
	}
	for _, shard := range f.id.shards() {
		if err := seed.Clone(preparedShard(c.cfg.Dir, shard), machineDir(f.dir, shard, f.id.ReplicaID)); err != nil {
			return fmt.Errorf("cannot make shard %d: %w", shard, err)
		}
		if err := f.make(ctx, shard, origin{}); err != nil {
			return err
		}
		if err := step(ctx, c.log, "made a shard of the new cluster"); err != nil {
			return err
		}
	}
	if err := f.id.save(f.dir); err != nil {
		return err
	}
	c.log.Info().Str("cluster", formatID(plan.ClusterID)).Strs("founders", f.id.Members).
		Msgf("this node is part of a new cluster that begins with %s", founder.Record().Source.Label)
	return exchange(ctx, c.cfg.Dir, c.log)
}

// planned returns how this node is made. Everything that goes into the state follows from the
// source and the plan, which all founders share.
func (c *Cluster) planned(record founders.Record, plan *founders.Plan, token string) *founding {
	source := record.Source
	id := newIdentity(&c.cfg)
	id.ClusterID, id.Members, id.Token, id.Incarnation = plan.ClusterID, source.Names(), token, record.Incarnation
	id.ReplicaID, id.DataShards = uint64(slices.Index(id.Members, id.Name)+1), source.DataShards
	id.Seeded, id.Complete = true, true

	f := &founding{cfg: &c.cfg, dir: filepath.Join(c.cfg.Dir, rebornDir), id: id, skip: 1, format: source.Format, continues: !source.Restored}
	if source.Restored {
		f.floor, f.skip = restored.Jump(time.UnixMicro(source.Made), time.UnixMicro(plan.Time))
		f.endSessions = !source.Converted
		if plan.Time < source.Made {
			c.log.Warn().Msgf("the clocks of the founders are behind %s: if it was restored before, fencing tokens and IDs may repeat", source.Label)
		}
	}
	if source.EnableAuth {
		f.system = []*logv1.Command{{Body: &logv1.Command_EnableAuth{EnableAuth: &logv1.EnableAuth{TokenKey: plan.Secret, FromEtcd: source.Converted}}}}
	}
	for i, m := range source.Members {
		f.nodes = append(f.nodes, &logv1.Node{
			Name: m.Name, PeerUrl: m.URL, Generation: 1, ReplicaId: uint64(i + 1), Incarnation: plan.Incarnations[m.Name], Format: source.Format,
		})
	}
	return f
}

// linkLog has the Raft log of a new node made in Config.WALDir, if there is one.
func (c *Cluster) linkLog(f *founding) error {
	if c.cfg.WALDir == "" {
		return nil
	}
	place, err := logPlace(c.cfg.WALDir, f.id.Incarnation)
	if err == nil {
		err = os.RemoveAll(place) // of an interrupted attempt
	}
	for _, dir := range []string{place, f.dir} {
		if err == nil {
			err = fileutil.MkdirAll(dir)
		}
	}
	if err == nil {
		err = os.Symlink(place, filepath.Join(f.dir, raftDir))
	}
	if err != nil {
		return fmt.Errorf("--wal-dir: %w", err)
	}
	return nil
}
