package archive

import (
	"context"
	"errors"
	"hash/crc32"
	"time"
)

// Version is the version of the format that this program writes.
const Version = 1

// Align divides the size of an archive, without the sum.
const Align = 512

const magic = "CNCLARC\n"

// A block is filled up to blockBytes; a larger key gets its own block. A reader rejects
// lengths above maxBlockBytes.
const (
	blockBytes    = 256 << 10
	maxBlockBytes = 64 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var (
	// ErrDamaged means that an archive is incomplete or was changed.
	ErrDamaged = errors.New("damaged archive")
	// ErrVersion means that this program does not know the format of an archive.
	ErrVersion = errors.New("unknown archive format")
	// ErrBolt means that a stream is a database file of etcd, which only etcd can
	// restore.
	ErrBolt = errors.New("this is an etcd database file (bbolt), not an archive")
	// ErrForeign means that a stream is neither an archive nor a database file of etcd.
	ErrForeign = errors.New("this is not an archive: unrecognized file header")
)

// Header describes an archive.
type Header struct {
	// Cluster is the ID of the cluster, or 0 if it was not a Conclave cluster.
	Cluster uint64
	// Namespace is the name of the namespace there.
	Namespace string
	// Revision is the revision at which the keys were read. A restored namespace
	// continues from it.
	Revision int64
	// Made and Program are when and by which program it was written, for people.
	Made    time.Time
	Program string
	// Protected reports that the cluster had authentication enabled.
	Protected bool
}

// Key is one key as it was at the archive's revision.
type Key struct {
	Key, Value     []byte
	CreateRevision int64
	ModRevision    int64
	Version        int64
	// Lease is the ID of the lease that the key is attached to, or 0.
	Lease int64
}

// Lease is a lease that keys may be attached to. Its TTL starts over when it is
// restored.
type Lease struct {
	ID  int64
	TTL time.Duration
}

// Settings are what a namespace keeps for good beside its keys.
type Settings struct {
	Rates    []Rate
	Counters []Counter
}

// Counter is a counter. Given is the greatest ID that it has given, 0 if none.
type Counter struct {
	Name         string
	Value, Given int64
}

// Rate is a rate limit that an administrator has set.
type Rate struct {
	Name          string
	Tokens, Burst int64
	Period        time.Duration
}

// Settled is a source that has settings, too.
type Settled interface {
	// Settings calls visit for the settings, part by part.
	Settings(ctx context.Context, visit func(Settings) error) error
}

// Source is where the keys come from. The caller chooses the revision first, preferably
// that of the first page of leases, so that keys and leases are from one moment.
type Source interface {
	// Leases returns a page of leases with IDs above after, in the order of the
	// IDs, or the first page if after is 0. more reports whether others follow.
	Leases(ctx context.Context, after int64) (page []Lease, more bool, err error)
	// Keys returns a page of the keys from from on, as they were at the header's
	// revision, in key order. from is nil for the first page.
	Keys(ctx context.Context, from []byte) (page []Key, more bool, err error)
}

// OrphanTTL is the TTL of a lease that has keys but is not listed by the source, because
// it has ended since. Restored, its keys soon end, too.
const OrphanTTL = time.Second

// Summary counts what was written or read.
type Summary struct {
	Keys, Leases int64
	// Bytes is the size of the stream, without the sum.
	Bytes int64
	// Digest covers all keys with their revisions, versions, leases and values, and
	// nothing else: equal keys have equal digests (see Digest).
	Digest uint64
}
