package diskspace

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// checkPause is how often a node checks its disk. The space that must stay free has
	// to hold most of what is written in between.
	checkPause = 100 * time.Millisecond
	// slowPause is how often it checks the state's size, and a disk that cannot fill up in that time.
	slowPause = time.Second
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
	silent := false
	for measured := (time.Time{}); ; {
		if time.Since(measured) >= slowPause {
			measured = time.Now()
			m.state.Store(m.StateBytes() + m.pending())
		}
		err := m.checkDisk(ctx)
		if err != nil && !silent && !errors.Is(err, errors.ErrUnsupported) {
			m.log.Warn().Err(err).Msg("cannot read the free disk space; the disk is not watched until that succeeds")
		}
		silent = err != nil
		if !pause.For(ctx, m.nextCheck()) {
			return
		}
	}
}

// nextCheck returns the time until the next check of the disk.
func (m *Monitor) nextCheck() time.Duration {
	if last := m.Last(); last.Free > last.Least+2*mostPending && m.opts.Quota <= 0 && m.opts.WALDir == "" {
		return slowPause
	}
	return checkPause
}

// checkDisk checks this node's disk once, and starts reclaiming space if little is
// left.
func (m *Monitor) checkDisk(ctx context.Context) error {
	m.checking.Lock()
	defer m.checking.Unlock()
	free, total, err := m.opts.Stat(string(m.opts.Dir))
	if err != nil {
		return err
	}
	own := Usage{Free: free, Least: m.opts.MinFree(total)}
	if free < own.Least+mostPending {
		own.Free = max(0, own.Free-m.pending()) // more may be waiting than fits
	}
	logFree, logLeast, apart := m.logSpace()
	own.LowDir, own.lowFree, own.lowLeast = string(m.opts.Dir), own.Free, own.Least
	if own.LogFull = apart && logFree < logLeast; own.LogFull {
		own.LowDir, own.lowFree, own.lowLeast = m.opts.WALDir, logFree, logLeast
	}
	own.OverQuota = m.overQuota.Load()
	m.record(ctx, own)
	reserves := make(map[string]int64)
	reserve(reserves, string(m.opts.Dir), own.Least, free-own.Free)
	if apart {
		reserve(reserves, m.opts.Dir.RaftLog(), logLeast, 0)
	}
	m.reserves.Store(&reserves)
	// Reclaiming takes some space itself: without any, the attempt would end the
	// process.
	if (own.Free < 2*own.Least || own.OverQuota || m.Last().Near || apart && logFree < 2*logLeast) && free > own.Least/8 {
		select {
		case m.lowSpace <- struct{}{}:
		default:
		}
	}
	return nil
}

// reserve adds the free space below which a node reclaims space. It begins to reject new jobs a little below that.
func reserve(reserves map[string]int64, dir string, least, pending int64) {
	ids, _ := fileutil.DiskIDs(dir)
	for _, id := range ids {
		reserves[id] = max(reserves[id], 2*least+pending)
	}
}

// Reserves returns how many bytes others must leave free on this node's disks, by fileutil.DiskIDs.
// The map must not be changed.
func (m *Monitor) Reserves() map[string]int64 {
	if reserves := m.reserves.Load(); reserves != nil {
		return *reserves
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

// record stores a measurement, and logs when the node's alarm begins or ends.
func (m *Monitor) record(ctx context.Context, usage Usage) {
	last := m.Last()
	own := last.next(usage, m.state.Load(), time.Now()).addQuota(quotaLevel(m.quotaLevel.Load()))
	if last.Short && !own.Short { // the leaders must accept writes by the time that this node lists no alarm
		ending := *own
		ending.Alarm = true
		m.last.Store(&ending)
		m.announceSpace(ctx)
	}
	switch m.last.Store(own); {
	case own.Short == last.Short:
	case !own.Short:
		m.log.Info().Msg("the node has enough disk space again")
	case own.OverQuota:
		m.log.Error().Int64("state_bytes", m.StateBytes()).Int64("quota_bytes", m.opts.Quota).
			Msg("the state has reached the quota: the cluster rejects writes that grow the state until it is smaller; compact the history, delete keys, or raise --quota-backend-bytes")
	case own.LogFull:
		m.log.Error().Str("dir", m.opts.WALDir).
			Msg("the disk of the Raft log is nearly full: unless this node can step aside, the cluster rejects writes that grow the state until space is freed")
	default:
		m.log.Error().Int64("free_bytes", own.Free).Int64("least_bytes", own.Least).Str("dir", string(m.opts.Dir)).
			Msg("the disk is nearly full: unless this node can step aside, the cluster rejects writes that grow the state until space is freed; reads and releases still work, and so do deletes that fit")
	}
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
