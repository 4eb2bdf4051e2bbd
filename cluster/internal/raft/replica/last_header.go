package replica

import (
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/statemachine/entry"
)

// searchedEntries is how many entries are searched for one that has a header.
const searchedEntries = 100

// clusterTimeFormat is the first command format in which all leaders log the cluster time instead of their own.
const clusterTimeFormat = 15

// lastHeader returns the time and the command format of the last entry up to an index that states a format.
// Without one, the format is 0, and the time is that of an earlier entry, or zero.
func lastHeader(last uint64, read func(index uint64) ([]pb.Entry, error)) (at time.Time, format uint32) {
	for index := last; index > 0 && last-index < searchedEntries && format == 0; index-- {
		found, err := read(index)
		if err != nil || len(found) == 0 {
			break // the entry is compacted or damaged
		}
		if found[0].Type != pb.EncodedEntry {
			continue
		}
		if decoded, err := entry.Decode(found[0].Cmd[1:]); err == nil && decoded.Header.GetWallMs() != 0 {
			at, format = time.UnixMilli(decoded.Header.GetWallMs()), decoded.Header.GetFormat()
		}
	}
	return at, format
}

// LastHeader is lastHeader for the log of a stopped node.
func (l *StoppedLog) LastHeader(last uint64) (time.Time, uint32) {
	return lastHeader(last, func(index uint64) ([]pb.Entry, error) { return l.Entries(index, index+1, 0) })
}

// LastLogged returns the latest time that the logs had when their replicas started, or zero. It ignores the
// claims of epochs, which a leader may log before it knows the cluster time.
func (h *Host) LastLogged() (latest time.Time) {
	for _, r := range h.All() {
		at, format := lastHeader(r.stored.last, func(index uint64) (found []pb.Entry, err error) {
			err = catchPanic(h.opts.Dir, func() (err error) {
				found, err = r.storedEntries(index, index, 1)
				return err
			})
			return found, err
		})
		if format >= clusterTimeFormat && at.After(latest) {
			latest = at
		}
	}
	return latest
}
