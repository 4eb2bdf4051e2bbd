package diskspace

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// beforeAlarmTimeout limits how long a node reclaims space before it raises the alarm.
const beforeAlarmTimeout = 500 * time.Millisecond

// catchUpTimeout limits how long a node that is over its quota waits for the deletes and
// compactions that it has not applied yet, before it defragments.
const catchUpTimeout = 2 * time.Second

// StateBytes returns the size of this node's replicas: their tables, and the writes that are still
// in memory. The status, the metrics and the quota all use it.
func (m *Monitor) StateBytes() (bytes int64) {
	for _, s := range m.replicas.All() {
		bytes += s.State().DiskBytes()
	}
	return bytes
}

// watchQuota compares the state with the quota periodically until ctx is done.
func (m *Monitor) watchQuota(ctx context.Context) {
	for m.measureQuota(ctx); pause.For(ctx, checkPause); {
		m.measureQuota(ctx)
	}
}

// measureQuota compares the state with the quota. checkDisk acts on the result.
func (m *Monitor) measureQuota(ctx context.Context) {
	m.measuring.Lock()
	defer m.measuring.Unlock()
	near := m.opts.Quota / 10 * 9
	// Overwritten records and uncompressed writes in memory must not raise an alarm that would end a moment later.
	if quotaLevel(m.quotaLevel.Load()) < nearQuota && m.StateBytes() > near {
		m.quotaLevel.Store(int32(nearingQuota))
		m.shrinkTo(ctx, near)
	} else if !m.overQuota.Load() {
		m.shrinkTo(ctx, m.opts.Quota)
	}
	state, level := m.StateBytes(), belowQuota
	if state > (near+m.opts.Quota)/2 {
		level = resultsAtQuota
	} else if state > near {
		level = nearQuota
	}
	m.quotaLevel.Store(int32(level))
	m.overQuota.Store(state > m.opts.Quota)
}

// shrinkTo flushes, and then rewrites tables for a limited time, while the state is larger than a size.
func (m *Monitor) shrinkTo(ctx context.Context, size int64) {
	ctx, cancel := context.WithTimeout(ctx, beforeAlarmTimeout)
	defer cancel()
	for _, least := range []int64{math.MaxInt64, 0} {
		for _, s := range m.replicas.All() {
			if m.StateBytes() <= size {
				return
			}
			reclaim(ctx, s, least)
		}
	}
}

// catchUp waits until this node has applied what was acknowledged before the call, if there is a quorum.
func (m *Monitor) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for _, s := range m.replicas.All() {
		if err := s.CatchUp(ctx); err != nil {
			s.Log().Debug().Err(err).Msg("defragmenting without the latest writes")
			return
		}
	}
}

// recheckQuota ends the quota's alarm on all nodes if the state fits again.
func (m *Monitor) recheckQuota(ctx context.Context) error {
	if m.opts.Quota <= 0 || m.opts.MinFree == nil {
		return nil
	}
	m.measureQuota(ctx)
	if err := m.checkDisk(ctx); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}

// announceSpace tells the other nodes that this node's alarm has ended, and waits for them. A node
// that misses this finds out at its next poll.
func (m *Monitor) announceSpace(ctx context.Context) {
	var asking sync.WaitGroup
	for _, node := range m.catalog.Nodes() {
		if p := m.peers.Get(node.GetName()); p != nil {
			asking.Go(func() {
				if _, err := p.Status(ctx, &peerv1.StatusRequest{RecheckNode: m.opts.Name}); err != nil {
					m.log.Debug().Err(err).Str("peer", p.Name()).Msg("cannot announce the end of the NOSPACE alarm")
				}
			})
		}
	}
	asking.Wait()
}

// ServeAlarm carries out the parts of another node's status request that concern the alarm.
func (m *Monitor) ServeAlarm(ctx context.Context, req *peerv1.StatusRequest) error {
	if p := m.peers.Get(req.GetRecheckNode()); p != nil {
		return p.Refresh(ctx)
	}
	if req.GetReclaim() && m.Usage().Short {
		return m.Defragment(ctx)
	}
	return nil
}

// Disarm defragments the named nodes, which have a NOSPACE alarm. When it returns, the alarms of those that
// are within their quota again have ended on all reachable nodes.
func (m *Monitor) Disarm(ctx context.Context, names []string) error {
	failed := make([]error, len(names))
	var working sync.WaitGroup
	for i, name := range names {
		working.Go(func() { failed[i] = m.disarm(ctx, name) })
	}
	working.Wait()
	return errors.Join(failed...)
}

func (m *Monitor) disarm(ctx context.Context, name string) error {
	p := m.peers.Get(name)
	if p == nil {
		return m.Defragment(ctx)
	}
	err := p.Reclaim(ctx)
	if err == nil {
		err = p.Refresh(ctx)
	}
	if err != nil {
		m.log.Warn().Err(err).Str("peer", name).Msg("cannot defragment the node to end its NOSPACE alarm")
		return fmt.Errorf("%w: node %s did not respond", api.ErrUnavailable, name)
	}
	return nil
}
