package repair

import (
	"cmp"
	"context"
	"errors"

	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/internal/pause"
)

// verifyLog checks the files of the Raft log. A running node forgets nothing because of their damage, so it
// keeps serving until the others can replace it. Then it stops, and its next start asks them to.
func (r *Repairer) verifyLog(ctx context.Context) error {
	damage := r.Replicas.VerifyLog(ctx, scrubRate)
	if _, damaged := errors.AsType[*datadir.DamageError](damage); !damaged {
		return damage
	}
	own, problem := subject{r.id.Name, datadir.AllShards}, r.id.Name+" has a damaged Raft log, and may not start again; "
	for wait := minPause; ; wait = min(2*wait, maxPause) {
		err := r.checkHistory(own)
		if !r.hasPeers() {
			err = errors.New("there is no other node: run `conclave snapshot save --all` now, and restore the backup on a sound disk")
		}
		if err == nil {
			err = r.mayReplace(ctx, own.node, r.Catalog.Shards())
		}
		if err == nil {
			r.notes.set(own, problem+"it is being rebuilt", true)
			err = r.takeTurn(ctx, own)
		}
		if err == nil {
			r.Fatal(cmp.Or(r.Dir.QuarantineLog(damage.Error()), damage))
			<-ctx.Done()
			return damage
		}
		r.notes.set(own, problem+"it cannot be rebuilt yet, because "+err.Error(), false)
		r.Log.Error().Err(damage).Msgf("the Raft log cannot be rebuilt yet, because %v", err)
		if !pause.For(ctx, jitter(wait/2)) {
			return damage
		}
	}
}

// mayReplace returns an error unless each of some shards that a node has can be rebuilt without it.
func (r *Repairer) mayReplace(ctx context.Context, node string, shards []uint64) error {
	for _, shard := range shards {
		if r.Catalog.Hosts(node, shard) {
			if _, err := r.sources(ctx, shard, node); err != nil {
				return err
			}
		}
	}
	return nil
}
