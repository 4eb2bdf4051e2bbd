package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// startsFile is in the data directory. Like the identity file, it has a first line
// "conclave-starts 1 CRC" and then JSON.
const startsFile = "starts"

const startsVersion = 1

// History is the starts of this node that its data directory knows of; see package
// starts. It does not change while the process runs.
type History struct {
	Count  uint64           `json:"count"`
	Nonces transport.Starts `json:"nonces"`
	// Format is the command format of the binary, and SinceMS the Unix time of its first start. The time
	// begins again after a rollback.
	Format  uint32 `json:"format,omitempty"`
	SinceMS int64  `json:"since_ms,omitempty"`
	// Skipped is set if this binary has followed one that cannot be its peer.
	Skipped bool `json:"skipped,omitempty"`
}

// BeginStart reads the directory's history and adds this start. The start is on disk
// before any other node learns of it.
func (d Dir) BeginStart() (History, error) {
	var before History
	err := d.Load(startsFile, startsVersion, &before)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // new directories have none, nor have those of older versions
		return History{}, fmt.Errorf("cannot read the history of starts: %w", err)
	}
	now := History{Count: before.Count + 1, Format: entry.Format, SinceMS: time.Now().UnixMilli()}
	now.Skipped = before.Skipped || before.Count > 0 && before.Format < entry.MinFormat
	if before.Format == now.Format {
		now.SinceMS = min(now.SinceMS, before.SinceMS)
	}
	now.Nonces[0] = max(1, rand.Uint64())
	copy(now.Nonces[1:], before.Nonces[:])
	return now, d.Save(startsFile, startsVersion, now)
}

// RanThisFormat reports whether the last start was one of a binary with this one's command format.
func (d Dir) RanThisFormat() bool {
	var last History
	return d.Load(startsFile, startsVersion, &last) == nil && last.Format == entry.Format
}

// WithdrawStart removes a start that the other nodes rejected. Otherwise an old copy that is
// started repeatedly would count up until it passes.
func (d Dir) WithdrawStart(h History) {
	before := History{Count: h.Count - 1, Format: h.Format, SinceMS: h.SinceMS, Skipped: h.Skipped}
	copy(before.Nonces[:], h.Nonces[1:])
	// If this fails, the copy is still recognized by its nonces.
	_ = d.Save(startsFile, startsVersion, before)
}
