package store

import (
	"cmp"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/rs/zerolog"
)

// DefaultMemTableBytes is the size of a memtable without a memory budget. A table starts small and
// grows to this size, and up to three exist while the disk is behind. With 16 MiB,
// flushing and compacting are a third of the cost of a small write. After a crash, the
// content of the memtables is replayed.
const DefaultMemTableBytes = 64 << 20

// DefaultCacheBytes is the size of the cache of a DB without a shared one. The cache
// only grows as needed. It should hold the bloom filters and indexes, because each
// write reads the version that it replaces. With 64 MiB and five million keys it does
// not, and reading them from files is half the cost of a put.
const DefaultCacheBytes = 256 << 20

// blockBytes is the size of a data block. Pebble's 4 KiB make four times as many objects for the
// garbage collector to mark, and an index that is four times as large.
const blockBytes = 16 << 10

// The shape of the tree. A write changes keys all over the history, so each compaction of level 0
// rewrites the level below it. Pebble's defaults do that after every second flush, which takes
// more CPU time than the flushes when memtables are small.
const (
	level0Threshold     = 12 // six flushes
	level0StopThreshold = 3 * level0Threshold
	level0FileBytes     = 8 << 20
	baseLevelBytes      = 256 << 20
)

// indexBlockBytes is the largest size of an index block.
const indexBlockBytes = 256 << 10

// maxManifestBytes is how large a manifest may grow before Pebble starts a new one. The
// witness reads it after each flush and compaction, while apply waits.
const maxManifestBytes = 1 << 20

// slowAfter is how long an operation on the disk may take before it is logged.
const slowAfter = 5 * time.Second

// bloomBitsPerKey gives about 1 % false positives.
const bloomBitsPerKey = 10

// Cache caches blocks of Pebble files. All shards of a process share one.
type Cache = pebble.Cache

// NewCache returns a cache of the given size. The caller calls Unref after closing the
// last DB that uses it.
func NewCache(bytes int64) *Cache { return pebble.NewCache(bytes) }

// FileCache keeps tables and blob files open. All shards of a process share one.
type FileCache = pebble.FileCache

// NewFileCache returns a cache for the given number of files. The caller calls Unref after closing the
// last DB that uses it.
func NewFileCache(files int) *FileCache { return pebble.NewFileCache(min(1+files/256, 8), files) }

// Options are the options of a DB. The zero value is valid.
type Options struct {
	// FS is the file system; nil means the operating system's.
	FS vfs.FS
	// Existing makes Open fail instead of creating a DB.
	Existing bool
	// Cache is shared with other DBs; nil means a separate one of DefaultCacheBytes.
	Cache *Cache
	// Files is shared with other DBs; nil means a separate one for 990 files.
	Files *FileCache
	// RecentBytes is how many bytes of recently used records are kept in memory; 0
	// means DefaultRecentBytes.
	RecentBytes int
	// MemTableBytes is the size of a memtable; 0 means DefaultMemTableBytes.
	MemTableBytes uint64
	// Fatal is called with one sentence if a write or an fsync failed or data is
	// damaged (promise S3). It must not return. If it does, or is nil, the store
	// panics.
	Fatal func(reason string)
	// Damaged, if set, is called instead of Fatal when a file is damaged, missing or unreadable. It must not
	// use the DB, which afterwards can only be closed. The read fails or, in a Batch, panics with ErrDamaged.
	Damaged func(reason string)
	// Log receives Pebble's messages. The zero value drops them.
	Log zerolog.Logger

	// For tests; 0 means the constant of that name.
	slowAfter time.Duration
	aside     int // asideRecords
}

// pebbleOptions returns Pebble's options for o, the logger in them, and what ends the
// checks for a slow disk, to be closed after the DB.
func (o Options) pebbleOptions() (*pebble.Options, *logger, io.Closer) {
	memTable := o.MemTableBytes
	if memTable == 0 {
		memTable = DefaultMemTableBytes
	}
	logger := &logger{log: o.Log, fatal: o.Fatal, onDamage: o.Damaged, gaveUp: make(chan struct{})}
	opts := &pebble.Options{
		Cache:            o.Cache,
		FileCache:        o.Files,
		ErrorIfNotExists: o.Existing,
		CacheSize:        DefaultCacheBytes,
		// Not FormatNewest: upgrading Pebble must not change the format on disk.
		FormatMajorVersion: pebble.FormatValueSeparation,
		// The Raft log has every commit until Sync has made it durable here.
		DisableWAL:                  true,
		MemTableSize:                memTable,
		MemTableStopWritesThreshold: 3,
		MaxManifestFileSize:         maxManifestBytes,
		L0CompactionThreshold:       level0Threshold,
		L0StopWritesThreshold:       level0StopThreshold,
		LBaseMaxBytes:               baseLevelBytes,
		// Compactions of several shards share few cores with apply.
		CompactionConcurrencyRange: func() (lower, upper int) { return 1, 1 },
		Logger:                     logger,
		EventListener:              logger.listener(),
	}
	disk := o.FS
	if disk == nil {
		disk = vfs.Default
	}
	var checks io.Closer // Pebble has them only for the default file system
	opts.FS, checks = vfs.WithDiskHealthChecks(directoryFS{blobFS{disk, logger}, logger}, cmp.Or(o.slowAfter, slowAfter), nil, opts.EventListener.DiskSlow)
	// The filter is worth its memory on the lowest level too: most point reads
	// that miss are for keys that are about to be created. And small parts of an
	// index would need an index of their own, which is one more block to read.
	for i := range opts.Levels {
		opts.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBitsPerKey)
		opts.Levels[i].IndexBlockSize = indexBlockBytes
		opts.Levels[i].BlockSize = blockBytes
	}
	// This is MinLZ where that is faster than Snappy. Its output can be a tenth larger for text, and is smaller for repetitive values.
	opts.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionFastest })
	opts.Experimental.ValueSeparationPolicy = separation(&logger.opened)
	opts.Experimental.SpanPolicyFunc = logger.splits.policy
	// Pebble would compact the tables that scans pass. It counts large values that a scan skips, so
	// a few counts would rewrite all blob files.
	opts.Experimental.ReadSamplingMultiplier = -1
	// The default scheduler wakes up ten times a second to look for a change of CompactionConcurrencyRange.
	opts.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	opts.TargetFileSizes[0] = level0FileBytes
	return opts, logger, checks
}
