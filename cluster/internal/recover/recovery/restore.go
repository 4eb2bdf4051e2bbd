package recovery

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/recover/seed"
	"github.com/conclavehq/conclave/internal/format/backup"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// restoreAhead is how far verifying a backup may be ahead of writing it. The store writes in bursts of
// this size, during which an unbuffered pipe would leave the other core idle.
const restoreAhead = 4 << 20

// restoreBuffer is how much of a backup is read at a time.
const restoreBuffer = 1 << 20

// Restore prepares the data directory of one node of a new cluster that begins with a backup. On
// the other nodes, it is called with the same backup, members and token. The nodes verify that at
// their first start. opts.Dir must be empty, and is so again if Restore fails. Users and roles are
// restored, too, but all holds end one TTL after the start.
func Restore(ctx context.Context, opts *Options, file io.Reader) error {
	from, err := backup.NewReader(bufio.NewReaderSize(file, restoreBuffer))
	if err != nil {
		return err
	}
	if shards := from.Header().Shards; len(shards) < 2 || shards[0] != api.SystemShard {
		return fmt.Errorf("%w: it does not begin with the system shard", backup.ErrDamaged)
	}
	if format := from.Header().Format; format > entry.Format {
		return fmt.Errorf("%w: it has command format %d, and this version supports format %d: restore it with the version that saved it (%s)",
			backup.ErrVersion, format, entry.Format, from.Header().Program)
	}
	made := from.Header().Made
	source := api.Source{
		Label:    "the backup of " + made.UTC().Format("2006-01-02 15:04:05.000 MST"),
		Position: []uint64{uint64(made.UnixMilli())}, Origin: datadir.TokenID(opts.ClusterToken),
		Restored: true, Made: made.UnixMicro(), DataShards: from.Header().Shards[1:],
	}
	for _, p := range opts.InitialCluster {
		source.Members = append(source.Members, api.Founder(p))
	}
	return prepare(opts, opts.Dir.CheckEmpty, func() (api.Source, string, error) {
		err := restoreShards(ctx, opts, from)
		source.Digest = hex.EncodeToString(from.Digest())
		return source, "", err
	})
}

// restoreShards prepares the state of each shard of a backup.
func restoreShards(ctx context.Context, opts *Options, from *backup.Reader) error {
	for ctx.Err() == nil {
		shard, state, err := from.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		open := func() dbsm.IOnDiskStateMachine {
			return new(offlineLog).open(opts, shard, 1, preparedShard(opts.Dir, shard), false)
		}
		err = backup.Pipe(func(out io.Writer) error { // verifies the backup on another core
			ahead := bufio.NewWriterSize(out, restoreAhead)
			if _, err := io.Copy(ahead, state); err != nil {
				return err
			}
			return ahead.Flush()
		}, func(in io.Reader) error {
			in = bufio.NewReaderSize(in, restoreAhead)
			if _, err := seed.Grow(open, in, func(dbsm.IOnDiskStateMachine) error { return nil }); err != nil {
				return fmt.Errorf("cannot build shard %d: %w", shard, err)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}
