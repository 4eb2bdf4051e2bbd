package statemachine

import (
	"errors"

	"github.com/rs/zerolog"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/journal"
	"github.com/conclavehq/conclave/statemachine/store"
)

// FormatVersion is the format version of a replica's directory. While the shard has a
// floor, the directory has FloorFormat, so that no program opens it that would let
// everybody in.
const (
	FormatVersion = 1
	FloorFormat   = 2
)

// ErrClosed is returned by calls on a machine that is not open.
var ErrClosed = errors.New("statemachine: the replica is not open")

// Config is the configuration of a Machine.
type Config struct {
	// Shard and Replica are the replica's IDs in Raft.
	Shard, Replica uint64

	// Dir is the replica's own directory. It is created if it does not exist.
	Dir string

	// Existing reports whether Dir had a state before. If so and there is none, Open
	// fails instead of creating one.
	Existing bool

	// Store has the options of the DB. The zero value is valid.
	Store store.Options

	// SyncEvery is the approximate number of log entries between calls of Sync, and SyncBytes
	// their size if that is reached first. The machine starts writing shortly before each
	// call, because Sync blocks Update; 0 disables that.
	SyncEvery uint64
	SyncBytes int64

	// FeedBuffer is how many events a subscription may have pending. Zero means
	// feed.DefaultBuffer.
	FeedBuffer int
	// FeedBytes limits the size of those events. Zero means 16 MiB.
	FeedBytes int

	// Results, if not nil, is called by Update after the commit, once per entry, with
	// the results of its commands in order. It must not block. The batch ID is that of
	// the entry's header. Entries of other processes are reported too, so IDs must be
	// unique among the proposers of a shard.
	Results func(batchID uint64, results []*logv1.Result)

	// Journal, if not nil, gets the events of each commit, and answers GetHistory.
	Journal *journal.Journal

	// Log receives messages for the operator. The zero value drops them.
	Log zerolog.Logger
}
