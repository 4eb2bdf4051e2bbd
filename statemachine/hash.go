package statemachine

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/statemachine/store"
)

const (
	// hashesKept is how many of the latest hashes are kept.
	hashesKept = 8
	// hashRate is the rate in bytes per second of a hash that nobody is in a hurry for. Each record
	// counts recordCost more than its size.
	hashRate   = 4 << 20
	recordCost = 128
	// hashPartBytes is how much one iterator reads. An open one keeps replaced files on disk.
	hashPartBytes = 256 << 10
)

// hashes has the hashes of the state at the indexes of ComputeHash commands. Each is
// computed in its own goroutine, concurrently with Update.
type hashes struct {
	running sync.WaitGroup
	skipped atomic.Bool

	mu   sync.Mutex
	last []*indexedHash
}

type indexedHash struct {
	index uint64
	// hurry removes the rate limit, and cancel ends the computation.
	hurry, cancel func()
	// done is closed when hash is set. It stays empty after a failure.
	done chan struct{}
	hash string
}

// Hash returns the replica's hash at the index of a ComputeHash command. It returns
// false if the hash is not computed yet or no longer kept. Equal replicas of a shard
// have equal hashes.
func (m *Machine) Hash(index uint64) (string, bool) {
	h := m.hashes.find(index)
	if h == nil {
		return "", false
	}
	h.hurry()
	select {
	case <-h.done:
		return h.hash, h.hash != ""
	default:
		return "", false
	}
}

// AwaitHash is Hash for an applied index, but waits for the computation. With background, that stays throttled.
func (m *Machine) AwaitHash(ctx context.Context, index uint64, background bool) (string, bool) {
	h := m.hashes.find(index)
	if h == nil {
		return "", false
	}
	if !background {
		h.hurry()
	}
	return h.await(ctx)
}

func (h *indexedHash) await(ctx context.Context) (string, bool) {
	select {
	case <-h.done:
		return h.hash, h.hash != ""
	case <-ctx.Done():
		return "", false
	}
}

func (h *hashes) kept() []*indexedHash {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.last)
}

func (h *hashes) find(index uint64) *indexedHash {
	for _, kept := range h.kept() {
		if kept.index == index {
			return kept
		}
	}
	return nil
}

// finish completes the running hashes at full speed, because their views keep deleted records on disk.
func (h *hashes) finish(ctx context.Context) {
	for _, kept := range h.kept() {
		kept.hurry()
		kept.await(ctx)
	}
}

// startHash starts to hash the state after the last commit.
func (m *Machine) startHash(index uint64) {
	if m.hashes.skipped.Load() {
		return
	}
	view, err := m.view()
	if err != nil {
		return // the machine is being closed
	}
	ctx, cancel := context.WithCancel(m.open)
	hurried := make(chan struct{})
	h := &indexedHash{index: index, hurry: sync.OnceFunc(func() { close(hurried) }), cancel: cancel, done: make(chan struct{})}
	m.hashes.mu.Lock()
	defer m.hashes.mu.Unlock()
	if m.hashes.last = append(m.hashes.last, h); len(m.hashes.last) > hashesKept {
		m.hashes.last[0].cancel()
		m.hashes.last = slices.Delete(m.hashes.last, 0, 1)
	}
	m.hashes.running.Go(func() {
		defer close(h.done)
		defer cancel()
		h.hash = hashView(ctx, view, &pause.Throttle{BytesPerSecond: hashRate, Lifted: hurried})
		_ = view.Close()
	})
}

// hashView hashes all records. It returns "" if ctx is done or a read failed.
func hashView(ctx context.Context, view *store.View, throttle *pause.Throttle) string {
	digest := xxhash.New()
	var sums [16]byte
	for from := []byte(nil); ; {
		size, next := 0, []byte(nil)
		view.Walk(from, nil, func(key, value []byte) bool {
			binary.BigEndian.PutUint64(sums[:8], xxhash.Sum64(key))
			binary.BigEndian.PutUint64(sums[8:], fold(value, foldDepth))
			_, _ = digest.Write(sums[:])
			if size += len(key) + len(value) + recordCost; size >= hashPartBytes {
				next = slices.Concat(key, []byte{0})
			}
			return next == nil
		})
		if view.Err() != nil || throttle.Add(ctx, size) != nil {
			return ""
		}
		if from = next; from == nil {
			return fmt.Sprintf("%016x", digest.Sum64())
		}
	}
}
