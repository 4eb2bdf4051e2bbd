package recovery

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftpb"
	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// survivor is what a node has of a shard that lost its quorum: its state, and the log. The
// log may end with entries of which the node does not know whether they were committed. They
// are taken as committed, because the lost nodes may have acknowledged them.
type survivor struct {
	replica.Machine
	record datadir.Replica
	shard  uint64
	log    dragonboat.ReadonlyLogReader
}

// readBytes is how much of the log is read at a time.
const readBytes = 8 << 20

// openSurvivor opens the state of a shard. Close closes it.
func openSurvivor(opts *Options, id *datadir.Identity, record datadir.Replica) (*survivor, error) {
	shard := record.Shard
	r := &survivor{record: record, shard: shard, Machine: opts.NewMachine(replica.MachineConfig{
		Shard: shard, Replica: record.ID, Dir: opts.Dir.State(shard, record.ID), Existing: true,
		Results: func(uint64, []*logv1.Result) {}, DataShards: max(1, len(id.Hosted())-1), Log: opts.Log,
	})}
	if _, err := r.Machine.Open(make(chan struct{})); err != nil {
		return nil, fmt.Errorf("cannot open the state of shard %d: %w", shard, err)
	}
	return r, nil
}

// openLog opens the log in quarantine, where nothing is added to it.
func (r *survivor) openLog(host *dragonboat.NodeHost, id *datadir.Identity) error {
	if !host.HasNodeInfo(r.shard, r.record.ID) {
		return id.Lost(fmt.Sprintf("the Raft log has no entries of shard %d", r.shard))
	}
	// The reader is taken during Open, for the reason given in package replica.
	var logErr error
	machine := untouched{survivor: r, onOpen: func() { r.log, logErr = host.GetLogReader(r.shard) }}
	err := host.StartOnDiskReplica(nil, false, func(uint64, uint64) dbsm.IOnDiskStateMachine { return machine },
		config.Config{
			ShardID: r.shard, ReplicaID: r.record.ID, IsNonVoting: r.record.Learner, CheckQuorum: true, PreVote: true,
			HeartbeatRTT: 100, ElectionRTT: 1_000_000, // it asks for no votes
			WaitReady: true,
		})
	if err != nil {
		return fmt.Errorf("cannot open the Raft log of shard %d: %w", r.shard, err)
	}
	return logErr
}

// untouched is a machine whose state stays as it is, except that it takes a snapshot that
// had been received but not applied.
type untouched struct {
	*survivor
	onOpen func()
}

// Open returns the index of the state, which is open.
func (u untouched) Open(<-chan struct{}) (uint64, error) {
	u.onOpen()
	return u.Applied(), nil
}

// Update does nothing.
func (u untouched) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) { return entries, nil }

// Sync does nothing.
func (u untouched) Sync() error { return nil }

// Close does nothing: the state is still needed.
func (u untouched) Close() error { return nil }

// origin returns what a new shard begins with. The caller reads all of the state.
func (r *survivor) origin(ctx context.Context) (origin, error) {
	token, err := r.PrepareSnapshot()
	if err != nil {
		return origin{}, err
	}
	state, w := io.Pipe()
	go func() { _ = w.CloseWithError(r.SaveSnapshot(token, w, ctx.Done())) }()
	_, last := r.log.GetRange()
	voted, _ := r.log.NodeState()
	return origin{state: state, replay: r.replay, last: last, term: voted.Term}, nil
}

// replay applies the entries that the state lacks.
func (r *survivor) replay(machine replica.Machine) error {
	return r.read(machine.Applied()+1, func(entries []dbsm.Entry) error {
		_, err := machine.Update(entries)
		return err
	})
}

// read calls visit for the commands in the log from an index on, in order.
func (r *survivor) read(from uint64, visit func([]dbsm.Entry) error) error {
	_, last := r.log.GetRange()
	return readLog(r.log.Entries, r.shard, from, last, visit)
}

// readLog calls visit for the commands in the entries from to last of a shard's log, in order.
func readLog(log func(from, to, maxBytes uint64) ([]raftpb.Entry, error), shard, from, last uint64, visit func([]dbsm.Entry) error) error {
	for from <= last {
		entries, err := log(from, last+1, readBytes)
		if err != nil || len(entries) == 0 {
			return fmt.Errorf("cannot read entry %d of the Raft log of shard %d: %w", from, shard, err)
		}
		var commands []dbsm.Entry
		for _, e := range entries {
			// Other entries are about Raft's members, or empty. The first byte is about the
			// compression, which we do not use.
			if e.Type == raftpb.EncodedEntry {
				commands = append(commands, dbsm.Entry{Index: e.Index, Cmd: e.Cmd[1:]})
			}
		}
		if len(commands) > 0 {
			if err := visit(commands); err != nil {
				return err
			}
		}
		from = entries[len(entries)-1].Index + 1
	}
	return nil
}

// latest returns when the last entry was written, by the clock of the leader then, or the
// zero time if that was long ago.
func (r *survivor) latest() (at time.Time) {
	const looked = 100
	first, last := r.log.GetRange()
	_ = r.read(max(first, last-min(last, looked)), func(entries []dbsm.Entry) error {
		for _, e := range entries {
			if decoded, err := entry.Decode(e.Cmd); err == nil && decoded.Header.GetWallMs() != 0 {
				at = time.UnixMilli(decoded.Header.GetWallMs())
			}
		}
		return nil
	})
	return at
}
