package diskspace

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

const (
	// historyPause is how often a node measures the history of keys.
	historyPause = 5 * time.Second
	// A history is large if it takes at least largeHistory bytes, and manyTimes what the keys
	// take.
	largeHistory = 64 << 20
	manyTimes    = 3
	// largeBoundedHistory replaces largeHistory with a short retention, which a busy cluster fills in normal use.
	largeBoundedHistory = 1 << 30
	// muchWorse is how much a history that was reported must grow to be reported again.
	muchWorse = 4
)

// KeyHistory is what keys and their history take on this node's disk, as of the last measurement.
type KeyHistory struct {
	Keys, History int64
	// Large reports whether the history is several times the size of the keys.
	Large bool
}

func (h KeyHistory) isLarge(bounded bool) bool {
	least := int64(largeHistory)
	if bounded {
		least = largeBoundedHistory
	}
	return h.History >= max(least, manyTimes*h.Keys)
}

// historyWatch measures the history of keys, and decides when to report it.
type historyWatch struct {
	last atomic.Pointer[KeyHistory]
	// reported is the size at the last report, 0 if there is none to repeat.
	reported int64
}

// look records what a node has measured, and returns whether to report it.
func (w *historyWatch) look(now KeyHistory) bool {
	w.last.Store(&now)
	if !now.Large {
		if now.History < w.reported/2 {
			w.reported = 0
		}
		return false
	}
	if now.History < muchWorse*w.reported {
		return false
	}
	w.reported = now.History
	return true
}

// watchHistory measures the history of keys periodically until ctx is done.
func (m *Monitor) watchHistory(ctx context.Context) {
	for pause.For(ctx, historyPause) {
		var now KeyHistory
		for _, s := range m.replicas.All() {
			keys, history := s.State().HistoryBytes()
			now.Keys, now.History = now.Keys+keys, now.History+history
		}
		now.Large = now.isLarge(m.historyBounded())
		if m.keyHistory.look(now) {
			m.log.Warn().Int64("history_bytes", now.History).Int64("keys_bytes", now.Keys).
				Msg("the key history uses several times the space of the current keys: set or shorten --auto-compaction-retention on every node, for example to 1h")
		}
	}
}

// historyBounded reports whether a short retention applies to all namespaces.
func (m *Monitor) historyBounded() bool {
	keepsAll := func(ns *logv1.Namespace) bool { return !m.opts.RetentionIsSet && !ns.GetDefaultRetention() }
	return m.opts.HistoryBounded && !slices.ContainsFunc(m.catalog.Namespaces(), keepsAll)
}

// KeyHistory returns the size of this node's keys and of their history, as of the last measurement.
func (m *Monitor) KeyHistory() KeyHistory {
	if last := m.keyHistory.last.Load(); last != nil {
		return *last
	}
	return KeyHistory{}
}
