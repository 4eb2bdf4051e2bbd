package diskspace

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/peers"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// checkPause is how often a node checks its disk. The space that must stay free has
	// to hold most of what is written in between.
	checkPause = 100 * time.Millisecond
	// checksPerState is the number of disk checks per check of the state's size.
	checksPerState = 10
	// pollPause is how often a node asks each other node about its disk.
	pollPause = 500 * time.Millisecond
	// mostPending is more than all replicas together can have in memory to be written.
	mostPending = 4 << 30
)

// watchDisk checks this node's disk periodically until ctx is done.
func (m *Monitor) watchDisk(ctx context.Context) {
	if m.opts.MinFree == nil {
		return
	}
	if m.opts.Quota > 0 {
		var measuring sync.WaitGroup
		defer measuring.Wait()
		measuring.Go(func() { m.watchQuota(ctx) })
	}
	ticker := time.NewTicker(checkPause)
	defer ticker.Stop()
	silent := false
	for checks := 0; ; checks++ {
		if checks%checksPerState == 0 {
			m.ledger.setState(m.StateBytes() + m.pending())
		}
		err := m.checkDisk(ctx)
		if err != nil && !silent && !errors.Is(err, errors.ErrUnsupported) {
			m.log.Warn().Err(err).Msg("cannot read the free disk space; the disk is not watched until that succeeds")
		}
		silent = err != nil
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// checkDisk checks this node's disk once, and starts reclaiming space if little is
// left.
func (m *Monitor) checkDisk(ctx context.Context) error {
	m.ledger.checking.Lock()
	defer m.ledger.checking.Unlock()
	free, total, err := m.opts.Stat(string(m.opts.Dir))
	if err != nil {
		return err
	}
	own := Usage{Free: free, Least: m.opts.MinFree(total)}
	if free < own.Least+mostPending {
		own.Free = max(0, own.Free-m.pending()) // more may be waiting than fits
	}
	logFree, logLeast, apart := m.logSpace()
	own.LogFull = apart && logFree < logLeast
	own.OverQuota = m.ledger.overQuota.Load()
	wasShort := m.Usage().Short
	m.ledger.setOwn(&own, time.Now())
	if wasShort && !own.Short {
		m.announceSpace(ctx) // first, so that the leaders accept writes when this node lists no alarm
	}
	m.setShort(m.opts.Name, own.Short, 0)
	// Reclaiming takes some space itself: without any, the attempt would end the
	// process.
	if (own.Free < 2*own.Least || own.OverQuota || apart && logFree < 2*logLeast) && free > own.Least/8 {
		select {
		case m.lowSpace <- struct{}{}:
		default:
		}
	}
	return nil
}

// pending returns how many bytes the replicas have in memory to be written.
func (m *Monitor) pending() (bytes int64) {
	for _, s := range m.replicas.All() {
		bytes += s.State().PendingBytes()
	}
	return bytes
}

// setShort records whether a node is low on disk space, and logs changes.
func (m *Monitor) setShort(node string, short bool, lasts time.Duration) {
	changed, all := m.ledger.setShort(node, short, lasts, time.Now())
	if !changed {
		return
	}
	switch own := m.Usage(); {
	case short && node == m.opts.Name && own.OverQuota:
		m.log.Error().Int64("state_bytes", m.StateBytes()).Int64("quota_bytes", m.opts.Quota).
			Msg("the state has reached the quota: the cluster rejects writes that grow the state until it is smaller; compact the history, delete keys, or raise --quota-backend-bytes")
	case short && node == m.opts.Name && own.LogFull:
		m.log.Error().Str("dir", m.opts.WALDir).
			Msg("the disk of the Raft log is nearly full: the cluster rejects writes that grow the state until space is freed")
	case short && node == m.opts.Name:
		m.log.Error().Int64("free_bytes", own.Free).Int64("least_bytes", own.Least).Str("dir", string(m.opts.Dir)).
			Msg("the disk is nearly full: the cluster rejects writes that grow the state until space is freed; reads and releases still work, and so do deletes that fit")
	case short:
		m.log.Warn().Str("peer", node).Msg("a node's disk is nearly full, or its state has reached the quota: the cluster rejects writes that grow the state until space is freed")
	default:
		m.log.Info().Str("peer", node).Bool("all", all).Msg("the node has enough disk space again")
	}
}

// WatchPeer asks another node about its disk periodically until ctx is done.
func (m *Monitor) WatchPeer(ctx context.Context, p *peers.Peer) {
	defer func() { m.ledger.setShort(p.Name(), false, 0, time.Now()) }() // a removed node blocks no writes
	for pause.For(ctx, pollPause) {
		switch err := m.poll(ctx, p); {
		case err == nil:
		case m.ledger.overdue(p.Name(), time.Now()):
			m.setShort(p.Name(), false, 0)
		}
	}
}

// poll asks another node about its disk and records the response. Polls of one node do not
// overlap, so that an older response cannot replace a newer one.
func (m *Monitor) poll(ctx context.Context, p *peers.Peer) error {
	polling, _ := m.polling.LoadOrStore(p.Name(), new(sync.Mutex))
	polling.(*sync.Mutex).Lock()
	defer polling.(*sync.Mutex).Unlock()
	answer, err := p.Status(ctx, &peerv1.StatusRequest{})
	if err != nil {
		return err
	}
	m.opts.OnStatus(p.Name(), answer)
	m.ledger.setSpare(p.Name(), answer.SpareBytes, time.Now())
	m.setShort(p.Name(), answer.GetNoSpace(), reportLasts)
	return nil
}

// logSpace returns the free bytes on the disk of the Raft log and how many must stay free, if it
// has a disk of its own.
func (m *Monitor) logSpace() (free, least int64, ok bool) {
	if m.opts.WALDir == "" {
		return 0, 0, false
	}
	free, total, err := m.opts.Stat(m.opts.Dir.RaftLog())
	return free, m.opts.MinFree(total), err == nil
}
