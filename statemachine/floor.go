package statemachine

import storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"

// Floor returns the revision of the rights below which the shard refuses commands, 0 if
// users are off.
func (t *tx) Floor() uint64 {
	if t.shard.GetFloorDown() {
		return 0
	}
	return t.shard.GetFloor()
}

// SetFloor raises the floor, or takes it down if users are off. Programs that do not know
// of floors must not open the directory while there is one, so its format follows.
func (t *tx) SetFloor(revision uint64, off bool) {
	known := t.shard.GetFloor()
	if enabledAgain := revision == known && t.shard.GetFloorDown() && !off; revision <= known && !enabledAgain {
		return
	}
	t.shard.Floor, t.shard.FloorDown = revision, off
	t.shard.Format = formatOf(t.shard)
}

// formatOf returns the format of a directory with a shard record.
func formatOf(shard *storagev1.ShardRecord) uint32 {
	if shard.GetFloor() != 0 && !shard.GetFloorDown() {
		return FloorFormat
	}
	return FormatVersion
}

// Floor returns the revision of the rights below which the shard refuses commands, 0 if
// users are off. It is raised before the commit can be read: whoever reads something that
// was written after a right was taken away, and then asks for the floor, finds it raised.
func (m *Machine) Floor() uint64 { return m.progress.floor.Load() }

// FloorRevision returns the last revision that the shard heard of, also if users are off.
func (m *Machine) FloorRevision() uint64 { return m.progress.floorRevision.Load() }

func (p *progress) raiseFloor(shard *storagev1.ShardRecord) {
	floor := shard.GetFloor()
	if shard.GetFloorDown() {
		floor = 0
	}
	p.visible.Store(shard.GetAppliedIndex())
	p.floor.Store(floor)
	p.floorRevision.Store(shard.GetFloor())
}
