package recovery

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"os"
	"path/filepath"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/fileutil"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Conversion describes the data that was written to a Draft.
type Conversion struct {
	// Source lacks Digest, DataShards and Format, which Convert fills in. If Origin is 0, it is
	// derived from the cluster token.
	Source api.Source
	// Mark identifies the input; Inspect returns it.
	Mark string
}

// Convert prepares the data directory of a founder of a new cluster with data from another
// store, which fill writes. Equal data must give equal commands on every founder. It replaces
// data that is only prepared. A crash or an error leaves no data.
func Convert(ctx context.Context, opts *Options, fill func(*Draft) (Conversion, error)) error {
	return prepare(opts, func() error {
		has, err := Inspect(opts.Dir)
		if err == nil && has.Member {
			err = fmt.Errorf("the data directory %s already belongs to a cluster", opts.Dir)
		}
		return err
	}, func() (api.Source, string, error) {
		d := &Draft{ctx: ctx, opts: opts, logs: make(map[uint64]*offlineLog), digest: sha256.New()}
		var c Conversion
		err := d.open()
		if err == nil {
			c, err = fill(d)
		}
		c.Source.Origin = cmp.Or(c.Source.Origin, datadir.TokenID(opts.ClusterToken))
		c.Source.DataShards = datadir.DataShards(opts.DataShards)
		c.Source.Digest = fmt.Sprint(hex.EncodeToString(d.digest.Sum(nil)), "/", c.Source.EnableAuth)
		return c.Source, c.Mark, errors.Join(err, d.close())
	})
}

// Draft is the state of a new cluster that has only the default namespace.
type Draft struct {
	ctx       context.Context // of Convert
	opts      *Options
	logs      map[uint64]*offlineLog
	namespace *logv1.Namespace
	digest    hash.Hash
}

// open makes the empty shards and the default namespace.
func (d *Draft) open() error {
	shards := datadir.DataShards(d.opts.DataShards)
	for _, shard := range append([]uint64{api.SystemShard}, shards...) {
		w := &offlineLog{epoch: 1, format: entry.Format}
		w.open(d.opts, shard, 1, preparedShard(d.opts.Dir, shard), false)
		d.logs[shard] = w
		if _, err := w.machine.Open(d.ctx.Done()); err != nil {
			return err
		}
		if _, err := w.apply(w.claim()); err != nil {
			return err
		}
	}
	results, err := d.logs[api.SystemShard].apply(&logv1.Command{Body: &logv1.Command_CreateNamespace{
		CreateNamespace: &logv1.CreateNamespace{Name: api.DefaultNamespace, ShardIds: shards, KeepHistory: true},
	}})
	if err == nil {
		d.namespace = results[0].GetCreateNamespace().GetNamespace()
	}
	return errors.Join(err, fileutil.MkdirAll(d.Scratch()))
}

// close makes the shards durable.
func (d *Draft) close() (err error) {
	for _, w := range d.logs {
		err = errors.Join(err, w.machine.Sync(), w.machine.Close())
	}
	return errors.Join(err, os.RemoveAll(d.Scratch()))
}

// Scratch returns a directory for temporary files, which Convert removes.
func (d *Draft) Scratch() string { return filepath.Join(d.opts.Dir.Prepared(), "scratch") }

// Namespace returns the ID of the default namespace.
func (d *Draft) Namespace() uint32 { return d.namespace.GetId() }

// ApplySystem applies a command to the system shard. It fails if the command is rejected.
func (d *Draft) ApplySystem(command *logv1.Command) error { return d.apply(api.SystemShard, command) }

// Apply applies a command to the default namespace. It fails if the command is rejected.
func (d *Draft) Apply(command *logv1.Command) error {
	command.NamespaceId = d.Namespace()
	return d.apply(d.namespace.GetShardId(), command)
}

func (d *Draft) apply(shard uint64, command *logv1.Command) error {
	if err := d.ctx.Err(); err != nil {
		return err
	}
	if free, _, err := d.opts.Stat(string(d.opts.Dir)); err == nil && free < prepareReserve {
		return fmt.Errorf("the disk of %s has only %d MiB free: free or add disk space", d.opts.Dir, free>>20)
	}
	encoded, err := command.MarshalVT()
	if err != nil {
		return err
	}
	_, _ = d.digest.Write(entry.AppendEncoded(nil, encoded))
	_, err = d.logs[shard].apply(command)
	return err
}
