package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/recover/founders"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// A cluster that begins with data is made in two steps. First each founder prepares the state of
// the shards on its own. At their first start they agree on the rest (found.go).
const (
	// founderFile has a founderRecord. Without it, the prepared data is incomplete.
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
func loadFounder(dir datadir.Dir) (*founderRecord, error) {
	record := &founderRecord{}
	err := dir.Load(founderFile, founderVersion, record)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return record, err
}

func (r founderRecord) save(dir datadir.Dir) error {
	return dir.Save(founderFile, founderVersion, r)
}

func preparedShard(dir datadir.Dir, shard uint64) string {
	return filepath.Join(dir.Prepared(), fmt.Sprint(shard))
}

// prepare has fill make the states in Dir.Prepared, and then records the source that fill returns.
// check runs first, with the directory locked. A failure leaves nothing of the attempt.
func prepare(opts *Options, check func() error, fill func() (api.Source, string, error)) error {
	_, err := os.Stat(string(opts.Dir))
	created := errors.Is(err, fs.ErrNotExist)
	release, err := opts.Dir.Lock()
	if err != nil {
		return err
	}
	defer release()
	if err := check(); err != nil {
		return err
	}
	discard := func() error {
		return errors.Join(os.RemoveAll(opts.Dir.File(founderFile)), fileutil.SyncDir(string(opts.Dir)), os.RemoveAll(opts.Dir.Prepared()))
	}
	if err := discard(); err != nil {
		return err
	}
	replica.SetEngineLog(opts.Log)
	source, mark, err := fill()
	if err == nil {
		source.Format = entry.Format
		slices.SortFunc(source.Members, func(a, b api.Founder) int { return strings.Compare(a.Name, b.Name) })
		record := founders.Record{Source: source, Name: opts.Name, Incarnation: max(1, rand.Uint64())}
		err = founderRecord{Record: record, Token: opts.ClusterToken, Mark: mark}.save(opts.Dir)
	}
	if err == nil {
		return nil
	}
	if err = errors.Join(err, discard()); created {
		_ = opts.Dir.Remove() // Windows cannot; an empty directory does no harm
	}
	return err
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
func Inspect(dir datadir.Dir) (Holdings, error) {
	record, err := loadFounder(dir)
	if err != nil {
		return Holdings{}, err
	}
	member := dir.HasIdentity() || dir.HasReplicas()
	if record == nil {
		return Holdings{Member: member}, nil
	}
	member = member || record.Decided
	return Holdings{Prepared: !member, Member: member, Mark: record.Mark, Founder: record.Name}, nil
}
