// Package timekeeper keeps the cluster time: the time of day on which a quorum of the voters' system
// clocks agrees. Schedules, tokens and the times in the log use it, so a minority of wrong clocks
// affects none of them. It needs no leader, because any two quorums share a clock.
//
// It may import catalog and peers. Keeper.Run owns its one long-lived goroutine.
package timekeeper

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// Tolerance is how far clocks may differ and still agree.
	Tolerance = time.Second
	// exact is how close the system clock must be to the cluster time to be used as it is. NTP is more
	// precise than the readings.
	exact = 50 * time.Millisecond
	// readingLasts is how long the reading of a peer's clocks is used.
	readingLasts = 2 * time.Second
	// maxHold is how long the time may be held outside the range of the system clocks.
	maxHold = time.Minute
	// stepGrace is how long after a step the other nodes may still have the former time.
	stepGrace = 5 * time.Second
	// updatePause is the longest time between two updates.
	updatePause = time.Second
	// A starting node requests its peers' clocks firstAsks times, sooner than they are polled.
	firstAsks, firstAskPause = 10, 50 * time.Millisecond
)

// anchor ties a time of day to the monotonic clock, which showed at.
type anchor struct{ time, at time.Time }

func (a anchor) advanced(now time.Time) time.Time { return a.time.Add(now.Sub(a.at)) }

// state is replaced, never changed.
type state struct {
	anchor
	source source
	// former has the time before each recent step.
	former []anchor
	// offsets has how far each node's system clock is ahead.
	offsets map[string]time.Duration
}

// read returns the cluster time at a result of time.Now.
func (s *state) read(now time.Time) time.Time {
	system, cluster := now.Round(0), s.advanced(now)
	if cluster.Sub(system).Abs() <= exact {
		return system
	}
	return cluster
}

// Keeper is the cluster time on one node. It is safe for concurrent use.
type Keeper struct {
	log   zerolog.Logger
	state atomic.Pointer[state]

	// These belong to Run.
	lastAgreed, lastLogged time.Time
	wrong                  map[string]bool // the nodes whose clocks were logged as wrong
}

// New returns a keeper that has this node's own time until Run.
func New(log zerolog.Logger) *Keeper {
	now := time.Now()
	k := &Keeper{log: log, lastAgreed: now, wrong: make(map[string]bool)}
	k.state.Store(&state{anchor: anchor{now.Round(0), now}})
	return k
}

// Continue sets the latest cluster time from before this node's start. Call it before Run.
func (k *Keeper) Continue(lastLogged time.Time) { k.lastLogged = lastLogged }

// Guessed reports whether no quorum of clocks has agreed since the start, so that any of them may be wrong.
func (k *Keeper) Guessed() bool { return k.state.Load().source == guessed }

// Now returns the cluster time.
func (k *Keeper) Now() time.Time { return k.state.Load().read(time.Now()) }

// Known reports whether Now is based on a quorum of clocks. Once true, it stays true.
func (k *Keeper) Known() bool { return k.state.Load().source != unknown }

// Agreed reports whether a quorum of system clocks currently agrees with Now.
func (k *Keeper) Agreed() bool { return k.state.Load().source == agreed }

// Range returns the earliest and the latest cluster time that any node may have. They differ only just
// after a step, which the nodes do not take at the same moment.
func (k *Keeper) Range() (earliest, latest time.Time) {
	s, now := k.state.Load(), time.Now()
	current := s.read(now)
	var all span
	for _, a := range s.former {
		offset := a.advanced(now).Sub(current)
		all = span{min(all.low, offset), max(all.high, offset)}
	}
	return current.Add(all.low), current.Add(all.high)
}

// Offset returns how far a node's system clock is at least ahead of the cluster time. It is negative for
// a clock that is behind, and 0 if there is no current reading.
func (k *Keeper) Offset(node string) time.Duration { return k.state.Load().offsets[node] }

// Report returns this node's clocks for its peers.
func (k *Keeper) Report() *peerv1.Clocks {
	s, now := k.state.Load(), time.Now()
	clocks := &peerv1.Clocks{SystemUs: now.UnixMicro()}
	if s.source >= held {
		clocks.ClusterUs = s.advanced(now).UnixMicro()
	}
	return clocks
}

// WatchPeer requests a peer's clocks when this node starts, so that it knows the time before it serves.
func (k *Keeper) WatchPeer(ctx context.Context, peer *peers.Peer) {
	for range firstAsks {
		if k.Known() || peer.Refresh(ctx) == nil || !pause.For(ctx, firstAskPause) {
			return
		}
	}
}

// Run follows the nodes' clocks until ctx is done.
func (k *Keeper) Run(ctx context.Context, members *catalog.Catalog, pool *peers.Pool) {
	for ctx.Err() == nil {
		changed, readings := pool.Changed(), make(map[string]*peers.ClockReading)
		for _, name := range pool.Names() {
			if peer := pool.Get(name); peer != nil {
				readings[name] = peer.Clocks()
			}
		}
		now := time.Now()
		readings[members.Identity().Name] = &peers.ClockReading{Asked: now, Received: now, System: now.Round(0)}
		k.update(now, members.Voters(), readings)
		pause.Unless(ctx, changed, updatePause)
	}
}

// update moves the cluster time according to the readings of all nodes, which may be nil.
func (k *Keeper) update(now time.Time, voters []string, readings map[string]*peers.ClockReading) {
	next := *k.state.Load()
	before := next.advanced(now)
	next.former = slices.DeleteFunc(slices.Clone(next.former), func(a anchor) bool { return now.Sub(a.at) > stepGrace })
	all := survey{quorum: len(voters)/2 + 1, overdue: now.Sub(k.lastAgreed) > maxHold}
	if !k.lastLogged.IsZero() {
		all.logged = new(k.lastLogged.Sub(before))
	}
	systems := make(map[string]span)
	for node, r := range readings {
		if r == nil || now.Sub(r.Asked) > readingLasts {
			continue
		}
		relative := func(clock time.Time) span {
			return span{clock.Add(now.Sub(r.Received)).Sub(before), clock.Add(now.Sub(r.Asked) + time.Microsecond).Sub(before)}
		}
		if systems[node] = relative(r.System); slices.Contains(voters, node) {
			all.system = append(all.system, systems[node])
		}
		if !r.Cluster.IsZero() {
			all.confirmed = append(all.confirmed, relative(r.Cluster))
		}
	}
	move, from := all.decide(next.source)
	if from == agreed {
		k.lastAgreed = now
	}
	if move.Abs() > exact && next.source != unknown {
		next.former = append(next.former, anchor{before, now})
	}
	if move.Abs() > Tolerance && next.source != unknown {
		k.log.Warn().Stringer("by", move.Round(time.Millisecond)).Msg("the cluster time has jumped with the nodes' clocks")
	}
	next.time, next.at, next.source, next.offsets = before.Add(move), now, from, make(map[string]time.Duration)
	if from != unknown {
		for node, clock := range systems {
			next.offsets[node] = span{clock.low - move, clock.high - move}.nearest()
			k.logOffset(node, next.offsets[node])
		}
	}
	k.state.Store(&next)
}

// logOffset logs when a node's clock becomes wrong, and when it is clearly right again.
func (k *Keeper) logOffset(node string, offset time.Duration) {
	switch {
	case offset.Abs() > Tolerance && !k.wrong[node]:
		k.wrong[node] = true
		k.log.Warn().Str("member", node).Stringer("offset", offset.Round(time.Millisecond)).
			Msg("the member's clock differs from the cluster time; check its time synchronization")
	case offset.Abs() < Tolerance/4 && k.wrong[node]:
		delete(k.wrong, node)
		k.log.Info().Str("member", node).Msg("the member's clock agrees with the cluster time again")
	}
}
