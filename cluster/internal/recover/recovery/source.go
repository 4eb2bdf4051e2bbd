package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/recover/seed"
	"github.com/conclavehq/conclave/internal/api/relays"
)

// readBytes is how much of the log is read at a time.
const readBytes = 8 << 20

// source is what a shard is recovered from: an intact state, and the entries of a log that continue it. The two
// may be from different nodes. The last entries may not have been committed. They are included, because the lost
// nodes may have acknowledged them.
type source struct {
	state, log *survivor
	// next is the first entry to replay, and end the last.
	next uint64
	end  replica.LogEnd
	// complete is a time before which the source lacks no write; zero if none is known.
	complete time.Time
	// format is the command format of the last entries; 0 if it is unknown.
	format uint32
}

// bestSource returns the most complete combination of the replicas of a shard, nil if none has an intact state.
func bestSource(replicas []*survivor) (*source, error) {
	var state *survivor
	for _, r := range replicas {
		if r.stateDamage == nil && (state == nil || r.Applied() > state.Applied()) {
			state = r
		}
	}
	if state == nil {
		return nil, nil
	}
	best := &source{state: state, log: state}
	err := best.scan()
	for _, r := range replicas {
		if other := (&source{state: state, log: r}); err == nil && r != state {
			if err = other.scan(); ahead(other.end, best.end) {
				best = other
			}
		}
	}
	return best, err
}

// ahead reports whether log a would win an election against log b.
func ahead(a, b replica.LogEnd) bool { return a.Term > b.Term || a.Term == b.Term && a.Index > b.Index }

// scan finds how far the log continues the state.
func (s *source) scan() error {
	applied, log := s.state.Applied(), s.log.log
	s.next, s.end = applied+1, replica.LogEnd{Term: s.state.Epoch(), Index: applied}
	if log == nil {
		return nil
	}
	next, continues := log.Next(applied)
	if !continues {
		return nil
	}
	for s.next, s.end.Index = next, next-1; ; {
		entries, err := log.Entries(s.end.Index+1, math.MaxUint64, readBytes)
		if err != nil && s.log.logDamage == nil {
			return fmt.Errorf("cannot read the Raft log of shard %d in %s: %w", s.log.record.Shard, s.log.opts.Dir, err)
		}
		if len(entries) == 0 || entries[0].Term < s.end.Term { // a later leader has replaced those
			break
		}
		s.end = replica.LogEnd{Term: entries[len(entries)-1].Term, Index: entries[len(entries)-1].Index}
	}
	_, s.format = log.LastHeader(s.end.Index)
	// A leader in a minority may have logged its uncommitted entries after the writes of its successor.
	s.complete, _ = log.LastHeader(min(log.Commit, s.end.Index))
	return nil
}

// lossBegins returns the end of a sentence, with the time from which the source of a shard may lack writes.
func (s *source) lossBegins(shard uint64) string {
	if s.complete.IsZero() {
		return "from an unknown time onward"
	}
	text := "from " + s.complete.UTC().Format("2006-01-02 15:04:05 MST") + " onward"
	if shard == api.SystemShard {
		return text
	}
	return text + "; " + relays.ReplayAdvice(s.complete)
}

// origin returns what a new shard begins with. The caller reads all of the state.
func (s *source) origin(ctx context.Context) (origin, error) {
	token, err := s.state.PrepareSnapshot()
	if err != nil {
		return origin{}, err
	}
	state, w := io.Pipe()
	go func() { _ = w.CloseWithError(s.state.save(ctx, token, w)) }()
	term := s.end.Term
	if s.log.log != nil {
		term = max(term, s.log.log.Term)
	}
	return origin{state: state, replay: s.replay, last: s.end.Index, term: term}, nil
}

// replay applies the entries that the state lacks to its copy.
func (s *source) replay(machine replica.Machine) error {
	return readLog(s.log.log.Entries, s.log.record.Shard, s.next, s.end.Index, func(entries []dbsm.Entry) error {
		_, err := machine.Update(entries)
		return err
	})
}

// replayed calls use with a temporary copy of the state, to which the log is applied.
func (s *source) replayed(ctx context.Context, use func(*offlineLog) error) (err error) {
	from, err := s.origin(ctx)
	if err != nil {
		return err
	}
	scratch := string(s.state.opts.Dir.Staging())
	defer func() { err = errors.Join(err, from.state.Close(), os.RemoveAll(scratch)) }()
	w := &offlineLog{}
	_, err = seed.Grow(func() dbsm.IOnDiskStateMachine {
		return w.open(s.state.opts, s.state.record.Shard, 0, scratch, false)
	}, from.state, func(dbsm.IOnDiskStateMachine) error {
		if err := from.replay(w.machine); err != nil {
			return err
		}
		w.epoch, w.last = w.machine.Epoch(), w.machine.Applied()
		return use(w)
	})
	return err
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
