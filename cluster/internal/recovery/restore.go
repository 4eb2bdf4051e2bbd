package recovery

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/founders"
	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/cluster/seed"
	"github.com/conclavehq/conclave/internal/backup"
)

// restoreBuffer is how much of a backup is read at a time.
const restoreBuffer = 1 << 20

// Restore prepares the data directory of one node of a new cluster that begins with a backup. On
// the other nodes, it is called with the same backup, members and token. The nodes verify that at
// their first start. opts.Dir must be empty, and is so again if Restore fails. Users and roles are
// restored, too, but all holds end one TTL after the start.
func Restore(ctx context.Context, opts *Options, file io.ReadSeeker) error {
	from, sum, err := checkBackup(file)
	if err != nil {
		return err
	}
	made := from.Header().Made
	source := founders.Source{
		Digest: hex.EncodeToString(sum), Label: "the backup of " + made.UTC().Format("2006-01-02 15:04:05.000 MST"),
		Position: []uint64{uint64(made.UnixMilli())}, Origin: datadir.TokenID(opts.ClusterToken),
		Restored: true, Made: made.UnixMicro(), DataShards: from.Header().Shards[1:],
	}
	for _, p := range opts.InitialCluster {
		source.Members = append(source.Members, founders.Member(p))
	}
	return prepare(opts, opts.Dir.CheckEmpty, func() (founders.Source, string, error) {
		return source, "", restoreShards(ctx, opts, from)
	})
}

// checkBackup reads a whole backup, and returns a reader at its beginning and a hash of it.
func checkBackup(file io.ReadSeeker) (*backup.Reader, []byte, error) {
	sum := sha256.New()
	r, err := backup.NewReader(bufio.NewReaderSize(io.TeeReader(file, sum), restoreBuffer))
	for err == nil {
		_, _, err = r.Next()
	}
	if !errors.Is(err, io.EOF) {
		return nil, nil, err
	}
	if shards := r.Header().Shards; len(shards) < 2 || shards[0] != api.SystemShard {
		return nil, nil, fmt.Errorf("%w: it does not begin with the system shard", backup.ErrDamaged)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, nil, err
	}
	r, err = backup.NewReader(bufio.NewReaderSize(file, restoreBuffer))
	return r, sum.Sum(nil), err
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
		if _, err := seed.Grow(open, state, func(dbsm.IOnDiskStateMachine) error { return nil }); err != nil {
			return fmt.Errorf("cannot build shard %d: %w", shard, err)
		}
	}
	return ctx.Err()
}
