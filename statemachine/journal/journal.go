package journal

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

const (
	// writePause is how long records are collected for one write.
	writePause = time.Second
	// expiryPause is how often an idle journal looks for expired files.
	expiryPause = time.Hour
	// maxPending is how many bytes of a class may wait to be written.
	maxPending = 2 << 20
)

// Options configures a Journal.
type Options struct {
	// Dir is the journal's own directory. Its content is discarded if it belongs to another cluster.
	Dir     string
	Cluster uint64
	// Retention is how long records are kept. With 0, losses are only logged.
	Retention time.Duration
	// Now returns the cluster time.
	Now func() time.Time
	// LowOnDisk reports whether nothing may be written, and Leads whether this node leads a shard.
	LowOnDisk func() bool
	Leads     func(shard uint64) bool
	// Namespace returns the name of a namespace.
	Namespace func(id uint32) string
	Log       zerolog.Logger
}

// Journal is safe for concurrent use. A nil journal records nothing.
type Journal struct {
	opts Options
	// openedMs is when the node started. Older losses come from a replay, and are not logged.
	openedMs int64
	losses   chan loss
	// wake has a token when there is something to write.
	wake chan struct{}
	// reading has a token for each running query, because each needs a buffer.
	reading  chan struct{}
	failures zerolog.Logger

	mu sync.Mutex // protects what follows, and is never held while a file is used
	// stored is replaced, never changed.
	stored *storagev1.JournalManifest
	shards map[uint64]*shard
	sorter sorter
	// pending has the encoded records that wait, and writing those that are being written. Both are only appended to.
	pending, writing [classes]batch
	dirty            bool
	scratch          record
}

// shard is what the journal has seen of a shard.
type shard struct {
	*storagev1.JournalShard
	// unwritten covers its pending records. It is nil without any.
	unwritten *logv1.Period
	// files is the last argument of Add.
	files uint64
	// open is set if the node has had a replica since it started.
	open bool
}

// Entry is an applied log entry.
type Entry struct {
	Index  uint64
	WallMS int64
	Events []*queryv1.Event
}

// Open reads the manifest. It starts an empty journal if that fails.
func Open(opts Options) *Journal {
	j := &Journal{
		opts: opts, openedMs: time.Now().UnixMilli(), shards: make(map[uint64]*shard),
		losses: make(chan loss, loggedAtOnce), wake: make(chan struct{}, 1), reading: make(chan struct{}, 2),
		failures: opts.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 10 * time.Minute}),
	}
	j.stored = j.load()
	for _, s := range j.stored.GetShards() {
		j.shards[s.GetShardId()] = &shard{JournalShard: s.CloneVT()}
	}
	return j
}

// Begin is called when a shard's state has been opened or replaced. Entries continue after index.
func (j *Journal) Begin(shardID, index uint64) {
	if j == nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	s := j.shard(shardID)
	if s.open = true; index > s.Index {
		now := j.opts.Now().UnixMilli()
		s.addGap(&logv1.Period{FromMs: s.WallMs, ToMs: max(now, s.WallMs)})
		s.Index, s.WallMs = index, max(now, s.WallMs)
		j.markDirty()
	}
}

// Add records the entries of a commit. files is a number that changes when the state has become durable. Those
// entries are not replayed after a crash, so the journal then writes its position even without a record.
func (j *Journal) Add(shardID uint64, entries []Entry, files uint64) {
	if j == nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	s := j.shard(shardID)
	for _, entry := range entries {
		// The index alone is not enough, because a recovery that loses entries uses their indexes again.
		if entry.Index <= s.Index && entry.WallMS <= s.WallMs {
			continue
		}
		s.Index, s.WallMs = entry.Index, max(s.WallMs, entry.WallMS)
		j.scratch.each(entry.Events, func(r *record) { j.add(s, r) })
	}
	if files != s.files {
		s.files = files
		j.markDirty()
	}
}

func (j *Journal) add(s *shard, r *record) {
	if r.Lost && r.AtMs >= j.openedMs && len(j.losses) < cap(j.losses) { // only this function sends
		j.losses <- loss{s.ShardId, r.namespace, r.CloneVT()}
	}
	if j.opts.Retention == 0 {
		return
	}
	j.markDirty()
	if r.AtMs > j.sorter.endMs {
		j.sorter.beginMinute(r.AtMs, j.pending[summaries].add)
	}
	at := logv1.Period{FromMs: r.AtMs, ToMs: r.AtMs}
	switch class, keep := j.sorter.sort(r, len(j.pending[excess].data) < maxPending); {
	case !keep:
	case len(j.pending[class].data) >= maxPending:
		s.addGap(&at)
	default:
		j.pending[class].add(r)
		s.unwritten = widen(s.unwritten, r.AtMs)
	}
}

func (j *Journal) shard(id uint64) *shard {
	if j.shards[id] == nil {
		j.shards[id] = &shard{JournalShard: &storagev1.JournalShard{ShardId: id}}
	}
	return j.shards[id]
}

func (s *shard) addGap(gap *logv1.Period) { s.Gaps = coarsen(union(s.Gaps, periods{gap})) }

func (j *Journal) markDirty() {
	if !j.dirty && j.opts.Retention > 0 {
		j.dirty = true
		select {
		case j.wake <- struct{}{}:
		default:
		}
	}
}

// Run writes the records and logs the losses until ctx is done.
func (j *Journal) Run(ctx context.Context) {
	var logging sync.WaitGroup
	defer logging.Wait()
	logging.Go(func() { j.logLosses(ctx) })
	for j.opts.Retention > 0 {
		select {
		case <-j.wake:
			pause.For(ctx, writePause)
		case <-time.After(j.idleTime()):
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}
		j.flush(false)
	}
}

// idleTime returns how long nothing has to be done without a commit.
func (j *Journal) idleTime() time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.sorter.tallies) > 0 {
		return min(max(time.UnixMilli(j.sorter.endMs).Sub(j.opts.Now()), 0), time.Minute) + writePause
	}
	return expiryPause
}

// Close writes what is left. Run has returned, and the replicas are closed.
func (j *Journal) Close() {
	if j != nil && j.opts.Retention > 0 && len(j.shards) > 0 {
		j.flush(true)
	}
}

// flush writes the pending records, and removes the expired ones. The last one also writes the summaries of the current minute.
func (j *Journal) flush(last bool) {
	next, unwritten := j.beginFlush(last)
	if next == nil {
		return
	}
	err := errLowOnDisk
	if !j.opts.LowOnDisk() {
		err = j.write(next)
	}
	if err != nil {
		j.failures.Warn().Err(err).Msg("cannot write the journal, so the history has a gap")
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.writing = [classes]batch{}; err == nil {
		j.stored = next
		return
	}
	for s, period := range unwritten {
		s.addGap(period)
	}
}

// beginFlush moves the pending records to writing. It returns the next manifest without them, and their periods.
// The manifest is nil if nothing has changed.
func (j *Journal) beginFlush(last bool) (next *storagev1.JournalManifest, unwritten map[*shard]*logv1.Period) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := j.opts.Now().UnixMilli()
	oldest := now - j.opts.Retention.Milliseconds()
	if last || now > j.sorter.endMs {
		j.sorter.summarize(j.pending[summaries].add)
	} else if j.sorter.endMs > now+2*minuteMs { // the clock has gone back
		j.sorter.beginMinute(now, j.pending[summaries].add)
	}
	summarized := j.pending[summaries].period
	if !j.dirty && !last && summarized == nil && !hasExpired(j.stored, oldest) {
		return nil, nil
	}
	maps.DeleteFunc(j.shards, func(_ uint64, s *shard) bool { return !s.open && s.WallMs < oldest })
	next, unwritten = j.stored.CloneVT(), make(map[*shard]*logv1.Period)
	next.Shards, next.Unfinished, next.Unsummarized = nil, j.sorter.unfinished(), since(next.Unsummarized, oldest)
	for _, s := range j.shards {
		s.Gaps = since(s.Gaps, oldest)
		if next.Shards = append(next.Shards, s.CloneVT()); s.unwritten != nil || summarized != nil {
			unwritten[s], s.unwritten = cmp.Or(s.unwritten, summarized), nil
		}
	}
	slices.SortFunc(next.Shards, func(a, b *storagev1.JournalShard) int { return cmp.Compare(a.ShardId, b.ShardId) })
	j.writing, j.pending, j.dirty = j.pending, [classes]batch{}, false
	return next, unwritten
}
