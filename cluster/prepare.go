package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/founders"
	"github.com/conclavehq/conclave/internal/fileutil"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// A cluster that begins with data is made in two steps. First each founder prepares the state of
// the shards on its own. At their first start they agree on the rest (found.go).
const (
	// preparedDir has the state of each shard until the founders have agreed.
	preparedDir = "prepared"
	// founderFile has a founderRecord. Without it, preparedDir is incomplete.
	founderFile    = "founder"
	founderVersion = 1
	// prepareReserve is the disk space that preparing leaves free, for the Raft log.
	prepareReserve = 64 << 20
)

// founderRecord stays in the data directory, for founders that start late.
type founderRecord struct {
	founders.Record
	Token string `json:"token"`
	// Mark is Conversion.Mark.
	Mark string `json:"mark,omitempty"`
}

// loadFounder reads a directory's founderRecord; nil if it has none.
func loadFounder(dir string) (*founderRecord, error) {
	record := &founderRecord{}
	err := loadSealed(filepath.Join(dir, founderFile), "conclave-founder", founderVersion, record)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return record, err
}

func (r founderRecord) save(dir string) error {
	return saveSealed(filepath.Join(dir, founderFile), "conclave-founder", founderVersion, r)
}

func preparedShard(dir string, shard uint64) string {
	return filepath.Join(dir, preparedDir, fmt.Sprint(shard))
}

// prepare has fill make the states in preparedDir, and then records the source that fill returns.
// check runs first, with the directory locked. A failure leaves nothing of the attempt.
func prepare(cfg *Config, check func() error, fill func() (founders.Source, string, error)) error {
	release, err := openDir(cfg.Dir)
	if err != nil {
		return err
	}
	defer release()
	if err := check(); err != nil {
		return err
	}
	discard := func() error {
		return errors.Join(os.RemoveAll(filepath.Join(cfg.Dir, founderFile)), fileutil.SyncDir(cfg.Dir), os.RemoveAll(filepath.Join(cfg.Dir, preparedDir)))
	}
	if err := discard(); err != nil {
		return err
	}
	setEngineLog(cfg.Log)
	source, mark, err := fill()
	if err == nil {
		source.Format = entry.Format
		slices.SortFunc(source.Members, func(a, b founders.Member) int { return strings.Compare(a.Name, b.Name) })
		record := founders.Record{Source: source, Name: cfg.Name, Incarnation: max(1, rand.Uint64())}
		err = founderRecord{Record: record, Token: cfg.ClusterToken, Mark: mark}.save(cfg.Dir)
	}
	if err != nil {
		return errors.Join(err, discard())
	}
	return nil
}

// Holdings is what a data directory has.
type Holdings struct {
	// Prepared reports whether it has restored or converted data that awaits the other founders,
	// and Member whether it belongs to a cluster.
	Prepared, Member bool
	// Mark is that of the Conversion that made the data, if one did.
	Mark string
	// Founder is the name of the node that the data was restored or converted for, if it was.
	Founder string
}

// Inspect returns what a data directory has.
func Inspect(dir string) (Holdings, error) {
	record, err := loadFounder(dir)
	if err != nil {
		return Holdings{}, err
	}
	member := exists(filepath.Join(dir, identityFile)) || exists(filepath.Join(dir, smDir)) || exists(filepath.Join(dir, raftDir))
	if record == nil {
		return Holdings{Member: member}, nil
	}
	member = member || record.Decided
	return Holdings{Prepared: !member, Member: member, Mark: record.Mark, Founder: record.Name}, nil
}

// Conversion describes the data that was written to a Draft.
type Conversion struct {
	// Source lacks Digest, DataShards and Format, which Convert fills in. If Origin is 0, it is
	// derived from the cluster token.
	Source founders.Source
	// Mark identifies the input; Inspect returns it.
	Mark string
}

// Convert prepares the data directory of a founder of a new cluster with data from another
// store, which fill writes. Equal data must give equal commands on every founder. It replaces
// data that is only prepared. A crash or an error leaves no data.
func Convert(ctx context.Context, cfg Config, fill func(*Draft) (Conversion, error)) (err error) {
	if cfg, err = cfg.withDefaults(); err != nil {
		return err
	}
	return prepare(&cfg, func() error {
		has, err := Inspect(cfg.Dir)
		if err == nil && has.Member {
			err = fmt.Errorf("the data directory %s belongs to a cluster already", cfg.Dir)
		}
		return err
	}, func() (founders.Source, string, error) {
		d := &Draft{ctx: ctx, cfg: &cfg, logs: make(map[uint64]*offlineLog), digest: sha256.New()}
		var c Conversion
		err := d.open()
		if err == nil {
			c, err = fill(d)
		}
		c.Source.Origin = or(c.Source.Origin, clusterID(cfg.ClusterToken, nil))
		c.Source.DataShards = dataShards(cfg.DataShards)
		c.Source.Digest = fmt.Sprint(hex.EncodeToString(d.digest.Sum(nil)), "/", c.Source.EnableAuth)
		return c.Source, c.Mark, errors.Join(err, d.close())
	})
}

// Draft is the state of a new cluster that has only the default namespace.
type Draft struct {
	ctx       context.Context // of Convert
	cfg       *Config
	logs      map[uint64]*offlineLog
	namespace *logv1.Namespace
	digest    hash.Hash
}

// open makes the empty shards and the default namespace.
func (d *Draft) open() error {
	shards := dataShards(d.cfg.DataShards)
	for _, shard := range append([]uint64{systemShard}, shards...) {
		w := &offlineLog{epoch: 1, format: entry.Format}
		w.open(d.cfg, shard, 1, preparedShard(d.cfg.Dir, shard), false)
		d.logs[shard] = w
		if _, err := w.machine.Open(d.ctx.Done()); err != nil {
			return err
		}
		if _, err := w.apply(w.claim()); err != nil {
			return err
		}
	}
	results, err := d.logs[systemShard].apply(&logv1.Command{Body: &logv1.Command_CreateNamespace{
		CreateNamespace: &logv1.CreateNamespace{Name: DefaultNamespace, ShardIds: shards},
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
func (d *Draft) Scratch() string { return filepath.Join(d.cfg.Dir, preparedDir, "scratch") }

// Namespace returns the ID of the default namespace.
func (d *Draft) Namespace() uint32 { return d.namespace.GetId() }

// ApplySystem applies a command to the system shard. It fails if the command is rejected.
func (d *Draft) ApplySystem(command *logv1.Command) error { return d.apply(systemShard, command) }

// Apply applies a command to the default namespace. It fails if the command is rejected.
func (d *Draft) Apply(command *logv1.Command) error {
	command.NamespaceId = d.Namespace()
	return d.apply(d.namespace.GetShardId(), command)
}

func (d *Draft) apply(shard uint64, command *logv1.Command) error {
	if err := d.ctx.Err(); err != nil {
		return err
	}
	if free, _, err := d.cfg.DiskRoom(d.cfg.Dir); err == nil && free < prepareReserve {
		return fmt.Errorf("the disk of %s has only %d MiB free: free or add disk space", d.cfg.Dir, free>>20)
	}
	encoded, err := command.MarshalVT()
	if err != nil {
		return err
	}
	_, _ = d.digest.Write(entry.AppendEncoded(nil, encoded))
	_, err = d.logs[shard].apply(command)
	return err
}
