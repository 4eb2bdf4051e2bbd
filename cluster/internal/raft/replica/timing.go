package replica

import "time"

// LogWriteTime returns how long a write to the Raft log takes at present.
func (h *Host) LogWriteTime() time.Duration { return h.timing.WriteTime() }

// ProbeLog keeps LogWriteTime current while no shard writes. It blocks for as long as the disk hangs,
// and is not safe for concurrent use.
func (h *Host) ProbeLog() { h.timing.Probe(h.probe.Write) }
