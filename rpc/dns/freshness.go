package dns

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// confirmInterval is the time from the start of a confirmation to the next, and confirmTimeout the
	// limit of one.
	confirmInterval = 500 * time.Millisecond
	confirmTimeout  = 2 * time.Second
	// transferGrace is how long after a confirmation a missing leader may be due to a planned transfer.
	transferGrace = 3 * confirmInterval
	// startupDelay is how long a restarted node replays its log and looks for a leader before it answers
	// from unconfirmed state.
	startupDelay = 3 * time.Second
)

var (
	errNotLoaded = errors.New("this node has not caught up with the cluster since it started")
	errAside     = errors.New("this node has stepped aside")
	errTooStale  = errors.New("this node's state is older than --dns-max-stale")
)

// freshness tracks when a linearizable read last confirmed that this node's replicas are current.
// With placement, that covers only the system shard, and shards has the others.
type freshness struct {
	cluster  Cluster
	maxStale time.Duration
	log      zerolog.Logger
	started  time.Time
	// confirmed is when the last successful read began; nil before the first.
	confirmed atomic.Pointer[time.Time]
	// shards has the data shards by ID; nil without placement.
	shards atomic.Pointer[map[uint64]shardView]
	// updating is held while shards is replaced.
	updating sync.Mutex
	// reads are those of the data shards, for which run waits.
	reads sync.WaitGroup
}

func newFreshness(c Cluster, maxStale time.Duration, log zerolog.Logger) *freshness {
	return &freshness{cluster: c, maxStale: maxStale, log: log, started: time.Now()}
}

// run confirms the state periodically until ctx is done.
func (f *freshness) run(ctx context.Context) {
	defer f.reads.Wait()
	f.reads.Go(func() { // on its own, because the system shard may be the one without a quorum
		for f.confirmShards(ctx); pause.For(ctx, confirmInterval); {
			f.confirmShards(ctx)
		}
	})
	for failing := false; ctx.Err() == nil; {
		next := time.Now().Add(confirmInterval)
		err := f.confirm(ctx)
		switch {
		case err != nil && !failing && ctx.Err() == nil:
			f.log.Warn().Err(err).Msg("cannot confirm that the DNS records are current; retrying")
		case err == nil && failing:
			f.log.Info().Msg("the DNS records are current")
		}
		failing = err != nil
		pause.For(ctx, time.Until(next))
	}
}

func (f *freshness) confirm(running context.Context) error {
	ctx, cancel := context.WithTimeout(running, confirmTimeout)
	defer cancel()
	select {
	case <-f.cluster.Ready(): // its table of namespaces is loaded, which a read does not ensure
	case <-ctx.Done():
		return errNotLoaded
	}
	if f.shards.Load() == nil {
		// With placement, ReadShards would skip replicas without a leader. These reads outlast the call.
		f.confirmShards(running)
	}
	began := time.Now()
	if err := f.catchUp(ctx); err != nil {
		return err
	}
	f.confirmed.Store(&began)
	return nil
}

// age returns the time since the last confirmation or, if there was none, since the start.
func (f *freshness) age() (_ time.Duration, confirmed bool) { return f.ageOf(f.confirmed.Load()) }

func (f *freshness) ageOf(at *time.Time) (_ time.Duration, confirmed bool) {
	if at != nil {
		return time.Since(*at), true
	}
	return time.Since(f.started), false
}

// recent reports whether a confirmation is so new that a read should wait for a missing leader.
func recent(at *time.Time) bool { return at != nil && time.Since(*at) < transferGrace }

// check returns an error if the local state must not be served. If complete is false, the node has
// restarted without a quorum: its records may be served, but it may lack others.
func (f *freshness) check() (complete bool, err error) {
	if f.cluster.Condition().Aside() {
		return false, errAside
	}
	return f.judge(f.confirmed.Load(), func() bool { return errors.Is(f.cluster.Healthy(), api.ErrNoLeader) })
}

// judge is check for a state that was last confirmed at a time, which is nil if it never was.
func (f *freshness) judge(at *time.Time, leaderless func() bool) (complete bool, err error) {
	age, confirmed := f.ageOf(at)
	switch {
	case confirmed && f.maxStale > 0 && age > f.maxStale:
		return false, errTooStale
	case confirmed:
		return true, nil
	case f.maxStale > 0, age < startupDelay, !leaderless():
		// The true age is unknown. With a leader, other nodes have better answers.
		return false, errNotLoaded
	}
	return false, nil
}
