package reader

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
)

const (
	// lingers is how long a stream stays open without subscribers, for the next wait.
	lingers = 5 * time.Second
	// reviewPause is how often a stream checks whether it is still needed.
	reviewPause = 500 * time.Millisecond
)

// follow supplies the feed from another node until that fails or is not needed any more. It reports
// whether a node has supplied it.
func (t *route) follow(ctx context.Context) bool {
	for _, p := range t.reader.locator.Hosts(t.shard) {
		began, err := t.followNode(ctx, p)
		if err != nil && ctx.Err() == nil {
			t.reader.retries.Debug().Err(err).Uint64("shard", t.shard).Str("peer", p.Name()).Msg("cannot follow the node's replica")
		}
		if began || err == nil {
			return true
		}
	}
	t.reader.locator.Ask(t.shard)
	return false
}

func (t *route) followNode(ctx context.Context, from *peers.Peer) (began bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	_, keys := t.feed.Interest()
	stream, err := followRemote(ctx, from, t.shard, t.index(), keys)
	if err != nil {
		return false, err
	}
	var receiving sync.WaitGroup
	var failure error
	receiving.Go(func() {
		defer cancel()
		for failure = stream.Receive(t.noteRemote, t.feed); failure == nil; failure = stream.Receive(t.noteRemote, t.feed) {
			if !began {
				began = true
				t.setFed(true)
			}
		}
	})
	unneeded := t.review(ctx, stream, keys)
	cancel()
	stream.Close()
	receiving.Wait()
	t.setFed(false)
	if unneeded {
		return began, nil
	}
	return began, failure
}

// review tells the other node which keys are needed until the stream has failed, or returns true when
// it is not needed any more.
func (t *route) review(ctx context.Context, stream *Stream, sent []uint32) bool {
	ticker := time.NewTicker(reviewPause)
	defer ticker.Stop()
	used, target := time.Now(), uint64(0)
	for {
		changed := t.reader.catalog.Changed()
		if t.needed() {
			used = time.Now()
		}
		// This node's replica takes over once it has what the stream had a moment ago.
		local := t.reader.locator.Serving(t.shard)
		if local != nil && target > 0 && local.State().Applied() >= target || time.Since(used) > lingers || t.reader.catalog.Table().Deleted(t.shard) {
			return true
		}
		target = t.index()
		if former := t.former.Load(); former != nil && former.Closed() {
			t.choose(ctx, nil)
		}
		if _, keys := t.feed.Interest(); !slices.Equal(keys, sent) {
			if sent = keys; stream.Want(keys) != nil {
				return false
			}
		}
		select {
		case <-t.wake:
		case <-changed:
		case <-ticker.C:
		case <-ctx.Done():
			return false
		}
	}
}
