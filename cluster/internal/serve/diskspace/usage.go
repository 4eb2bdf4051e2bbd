package diskspace

import "time"

// freeLasts is how long a disk must have free space before writes resume: rewriting files
// frees some for moments.
const freeLasts = time.Second

// Usage is the space on this node's disk.
type Usage struct {
	// Free is how many bytes can still be written, less what waits in memory, and Least
	// how many must stay free. Both are 0 if the disk is not watched.
	Free, Least int64
	// LogFull reports whether the disk of the Raft log has too little, if it is another one.
	LogFull bool
	// LowDir is the directory of that log if so, and otherwise the data directory. lowFree and lowLeast
	// are those of its disk.
	LowDir            string
	lowFree, lowLeast int64
	// OverQuota reports whether the state is larger than it may be.
	OverQuota bool
	// Short reports whether this node has too little, or is over its quota.
	Short bool
}

// Measurement is the result of one check. It does not change.
type Measurement struct {
	Usage
	// Alarm is Short, but ends only after the other nodes know that.
	Alarm bool
	// Spare is how many bytes deletes may move to the history; nil if the disk is not watched.
	Spare *int64
	// State is at least the size of this node's replicas on disk; 0 if unknown.
	State int64
	// Near is set from a little before the node is short, and ResultsAtLimit from halfway between the two.
	Near, ResultsAtLimit bool
	// Nearing is set while the node reclaims space to find out whether it is near its quota.
	Nearing bool
	// ReserveUsed is set if it has used a quarter of the space that must stay free, or if removing records
	// would not help.
	ReserveUsed bool

	// LowOnDisk is set if the node is short for another reason than its quota.
	LowOnDisk bool

	// lacked is when it last had too little.
	lacked time.Time
	quota  quotaLevel
}

// Missing returns how many more bytes the disk of LowDir needs, so that the node catches up with a state of some
// size and is then no longer short. Besides the old state, the disk holds a snapshot or the log, and the new state.
func (m *Measurement) Missing(state int64) int64 {
	const slack = 32 << 20
	return max(0, m.lowLeast+m.lowLeast/2+2*state+slack-m.lowFree)
}

// quotaLevel is how much of its quota the state takes.
type quotaLevel int32

const (
	belowQuota quotaLevel = iota
	nearingQuota
	nearQuota
	resultsAtQuota
)

// addQuota sets the fields that depend on the level of the quota.
func (m *Measurement) addQuota(level quotaLevel) *Measurement {
	m.quota, m.Nearing = level, level == nearingQuota
	m.Near, m.ResultsAtLimit = m.Near || m.Short || level >= nearQuota, m.ResultsAtLimit || m.Short || level >= resultsAtQuota
	return m
}

// QuotaOnly returns the measurement as if the disk had ample space.
func (m *Measurement) QuotaOnly() *Measurement {
	usage := Usage{Free: m.Free, Least: m.Least, OverQuota: m.OverQuota, Short: m.OverQuota}
	return (&Measurement{Usage: usage, Alarm: m.OverQuota, State: m.State}).addQuota(m.quota)
}

// next returns the measurement that follows this one, and decides whether the node is short:
//
//	normal ──free < least──▶ short ──free ≥ 5/4 least, for a second──▶ normal
func (m *Measurement) next(u Usage, state int64, now time.Time) *Measurement {
	next := &Measurement{Usage: u, State: state, lacked: m.lacked}
	if u.LogFull || u.Free < u.Least || m.LowOnDisk && u.Free < u.Least+u.Least/4 {
		next.lacked = now
	}
	next.LowOnDisk = now.Sub(next.lacked) < freeLasts
	next.Short = next.LowOnDisk || u.OverQuota
	next.Alarm = next.Short
	next.Near, next.ResultsAtLimit = u.Free < u.Least+u.Least/2, u.Free < u.Least+u.Least/4
	next.ReserveUsed = u.LogFull || u.Free < u.Least-u.Least/4
	if u.Least > 0 { // half, because compactions write new tables before they remove the old ones
		next.Spare = new((u.Free - u.Least/2) / 2)
	}
	return next
}
