package recovery

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/recover/founders"
	"github.com/conclavehq/conclave/cluster/internal/recover/seed"
	"github.com/conclavehq/conclave/internal/format/restored"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// foundersGrace is how long a majority of the founders waits for the others.
const foundersGrace = 5 * time.Second

// Founder is this node's part in founding a cluster from prepared data. It is safe for concurrent
// use.
type Founder struct {
	opts *Options
	// voter is set by Found if this node was made from a backup or from etcd's data.
	voter atomic.Pointer[answeringFounder]
}

// NewFounder returns a founder that responds that it is starting until Found is called.
func NewFounder(opts *Options) *Founder { return &Founder{opts: opts} }

// Found makes a node of a data directory that was prepared (prepare.go), once the founders have
// agreed. A crash at any point leaves a directory from which the next start continues.
func (f *Founder) Found(ctx context.Context) error {
	record, err := loadFounder(f.opts.Dir)
	if err != nil {
		return err
	}
	member := f.opts.Dir.HasIdentity()
	switch {
	case record == nil && member:
		return nil
	case record == nil && f.opts.Dir.HasPrepared():
		return fmt.Errorf("a restore or conversion into %s was interrupted: run it again, or remove %s to start without its data",
			f.opts.Dir, f.opts.Dir.Prepared())
	case record == nil:
		return f.awaitFounders(ctx)
	}
	founder := founders.New(record.Record, func(next founders.Record) error {
		return founderRecord{Record: next, Token: record.Token, Mark: record.Mark}.save(f.opts.Dir)
	})
	if !member {
		if err := f.checkPrepared(record); err != nil {
			return err
		}
	}
	f.voter.Store(&answeringFounder{Founder: founder, new: !member})
	if !member {
		if err := f.foundWith(ctx, founder, record.Token); err != nil {
			return err
		}
	}
	return os.RemoveAll(f.opts.Dir.Prepared())
}

// checkPrepared returns an error unless this node can be made of the prepared data.
func (f *Founder) checkPrepared(record *founderRecord) error {
	switch {
	case record.Name != f.opts.Name:
		return fmt.Errorf("the data directory %s was prepared for node %q and not for %q: start it with --name %s",
			f.opts.Dir, record.Name, f.opts.Name, record.Name)
	case record.Source.Format > entry.Format:
		return fmt.Errorf("the data directory %s was prepared by a newer version of Conclave: start it with that version", f.opts.Dir)
	case !f.opts.Dir.HasPrepared():
		return datadir.Lost(f.opts.Name, "the data directory "+string(f.opts.Dir)+" has no identity")
	}
	return nil
}

// foundWith agrees with the other founders, and builds this node's replicas in the staging directory. They take
// their place when they are complete.
func (f *Founder) foundWith(ctx context.Context, founder *founders.Founder, token string) error {
	plan, err := founder.Agree(ctx, founders.Options{Call: f.callFounder, Grace: foundersGrace, Log: f.opts.Log})
	if err != nil {
		return err
	}
	node := f.planned(founder.Record(), plan, token)
	if err := node.dir.LinkLog(f.opts.WALDir, node.id); err != nil {
		return err
	}
	for _, shard := range node.id.Shards() {
		if !node.hosts(node.id.Name, shard) {
			continue
		}
		if err := seed.Clone(preparedShard(f.opts.Dir, shard), node.dir.State(shard, node.id.ReplicaID)); err != nil {
			return fmt.Errorf("cannot build shard %d: %w", shard, err)
		}
		if err := node.make(ctx, shard, origin{}); err != nil {
			return err
		}
		if err := datadir.Step(ctx, f.opts.Log, "built a shard of the new cluster"); err != nil {
			return err
		}
	}
	if err := node.dir.SaveIdentity(node.id); err != nil {
		return err
	}
	f.opts.Log.Info().Str("cluster", api.FormatID(plan.ClusterID)).Strs("founders", node.id.Members).
		Msgf("this node is part of a new cluster that begins with %s", founder.Record().Source.Label)
	return f.opts.Dir.Exchange(ctx, f.opts.Log)
}

// planned returns how this node is made. Everything that goes into the state follows from the
// source and the plan, which all founders share.
func (f *Founder) planned(record founders.Record, plan *founders.Plan, token string) *founding {
	source := record.Source
	id := f.opts.NewIdentity()
	id.ClusterID, id.Members, id.Token, id.Incarnation = plan.ClusterID, source.Names(), token, record.Incarnation
	id.ReplicaID, id.DataShards = uint64(slices.Index(id.Members, id.Name)+1), source.DataShards
	id.Seeded, id.Complete = true, true

	node := &founding{opts: f.opts, dir: f.opts.Dir.Staging(), id: id, skip: 1, format: source.Format, continues: !source.Restored}
	if source.Restored {
		node.floor, node.skip = restored.Jump(time.UnixMicro(source.Made), time.UnixMicro(plan.Time))
		node.endSessions = !source.Converted
		if source.Format >= tokenKeyFormat {
			node.tokenKey = plan.Secret
		}
		if plan.Time < source.Made {
			f.opts.Log.Warn().Msgf("the clocks of the founding members are behind %s: if it was restored before, fencing tokens and IDs may repeat", source.Label)
		}
	}
	if source.EnableAuth {
		node.system = []*logv1.Command{{Body: &logv1.Command_EnableAuth{EnableAuth: &logv1.EnableAuth{TokenKey: plan.Secret, FromEtcd: source.Converted}}}}
	}
	for i, m := range source.Members {
		node.nodes = append(node.nodes, &logv1.Node{
			Name: m.Name, PeerUrl: m.URL, Generation: 1, ReplicaId: uint64(i + 1), Incarnation: plan.Incarnations[m.Name], Format: source.Format,
		})
	}
	return node
}
