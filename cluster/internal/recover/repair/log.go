package repair

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
)

// watchLog checks the Raft log after the start, because damage may have ended the last process, and whenever
// its store fails to read a table, until ctx is done.
func (r *Repairer) watchLog(ctx context.Context) {
	failed := make(chan struct{}, 1)
	defer r.Replicas.WatchLog(func() { signal(failed) })()
	for due := r.Ready; received(ctx, due); due = failed {
		if err := r.verifyLog(ctx); err != nil && ctx.Err() == nil {
			r.Log.Warn().Err(err).Msg("cannot verify the Raft log")
		}
		pause.For(ctx, readPause)
	}
}

// verifyLog checks the files of the Raft log. A running node forgets nothing because of their damage, so it
// keeps serving until the others can replace it. Then it stops, and its next start asks them to.
func (r *Repairer) verifyLog(ctx context.Context) error {
	r.verifyingLog.Lock()
	defer r.verifyingLog.Unlock()
	own, problem := subject{r.id.Name, datadir.AllShards}, r.id.Name+" has a damaged Raft log, and may not start again; "
	damage := r.Replicas.VerifyLog(ctx, scrubRate)
	for wait, began := minPause, time.Now(); ctx.Err() == nil; wait = min(2*wait, maxPause) {
		if _, damaged := errors.AsType[*datadir.DamageError](damage); !damaged {
			r.notes.clear(own)
			break
		}
		unreadable, err := datadir.Unreadable(damage.Error()), r.checkHistory(own)
		switch {
		case unreadable && time.Since(began) < readGrace:
			err = errReadsMayRecover
		case !r.hasPeers():
			err = errors.New("there is no other node: run `conclave snapshot save --all` now, and restore the backup on a sound disk")
		case err == nil:
			err = r.mayReplace(ctx, own.node, r.Catalog.Shards())
		}
		if err == nil {
			r.notes.set(own, problem+"it is being rebuilt", true)
			err = r.takeTurn(ctx, own)
		}
		if err == nil || !unreadable && r.hasPeers() && r.stalled(ctx) {
			r.Fatal(cmp.Or(r.Dir.QuarantineLog(damage.Error()), damage))
			<-ctx.Done()
			break
		}
		r.notes.set(own, problem+"it cannot be rebuilt yet, because "+err.Error(), false)
		r.Log.Error().Err(damage).Msgf("the Raft log cannot be rebuilt yet, because %v", err)
		if pause.For(ctx, jitter(wait/2)) && unreadable {
			damage = r.Replicas.VerifyLog(ctx, scrubRate)
		}
	}
	return damage
}

// stalled reports whether a replica has stopped responding, as it does after enough failed compactions of the
// log. Then this node is of no use to a quorum, and cannot compare the other replicas.
func (r *Repairer) stalled(ctx context.Context) bool {
	waiting, cancel := context.WithTimeout(ctx, maxPause)
	defer cancel()
	for _, s := range r.Replicas.All() {
		if s.Serving() && s.Works(waiting) != nil {
			return s.Serving() && waiting.Err() != nil && ctx.Err() == nil
		}
	}
	return false
}

// mayReplace returns an error unless each of some shards that a node has can be rebuilt without it.
func (r *Repairer) mayReplace(ctx context.Context, node string, shards []uint64) error {
	for _, shard := range shards {
		if r.Catalog.Hosts(node, shard) {
			if _, err := r.sources(ctx, r.survey(ctx, subject{node, shard}), false, 0); err != nil {
				return err
			}
		}
	}
	return nil
}
